#!/usr/bin/env bash
# Keys from Java beside Jedis on Redis's Unix socket. Needs redis-server, and the jars of `scripts/java.sh build`.
set -euo pipefail
cd "$(dirname "$0")/../.."
out=$PWD/build/java/bench-keys
path="$PWD/build/java/yr-api-sdk-1.0.0.jar:$out/*:$out"

for artifact in redis.clients:jedis:7.5.3 org.apache.commons:commons-pool2:2.12.1 org.slf4j:slf4j-{api,nop}:1.7.36 \
  com.kohlschutter.junixsocket:junixsocket-{common,native-common}:2.8.3; do
  file=${artifact#*:}
  [[ -f $out/${file/:/-}.jar ]] ||
    mvn -B -q org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dartifact="$artifact" -DoutputDirectory="$out"
done
javac -cp "$path" -d "$out" bench/java/{Timing,Keys}.java
bench/offline.sh bench/beside_redis.sh java -cp "$path" Keys
