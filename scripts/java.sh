#!/usr/bin/env bash
# The Java SDK: scripts/java.sh build | package | install | copy DIRECTORY | test [PYTEST ARGUMENT...] | lint | format [PATH...]
#   build    the jars and their pom in build/java, for this machine's architecture, and for arm64 with YR_PLATFORM=linux-arm64
#   package  also arm64 after `scripts/setup.sh arm64`, and the jars of sources and javadoc
#   install  into the local Maven repository, under every name and version that projects use
#   copy     the jars and the pom, for a wheel or a package
set -euo pipefail
cd "$(dirname "$0")/.."
[[ -z ${JAVA_HOME:-} ]] || PATH=$JAVA_HOME/bin:$PATH

out=$PWD/build/java
source=sdk/java/src/main/java
sdk=$out/yr-api-sdk-1.0.0
runtime=$out/yr-runtime-1.0.0.jar
dependency=org.apache.maven.plugins:maven-dependency-plugin:3.11.0
formatter=google-java-format:1.28.0
brief=(-XX:TieredStopAtLevel=1 -XX:+UseSerialGC) # halves the time of a tool that runs for seconds
lombok=--sun-misc-unsafe-memory-access=allow     # Lombok uses Unsafe, of which Java 24 and later warn
! java "$lombok" --version >/dev/null 2>&1 || brief+=("$lombok")

# step NAME INPUT...: runs the function NAME unless it has run with these files as they are.
step() {
  local name=$1 state
  shift
  state=$(find scripts/java.sh "$@" -type f -print0 | sort -z | xargs -0 cksum | cksum)
  [[ -f $out/steps/$name && $(<"$out/steps/$name") == "$state" ]] && return
  rm -f "$out/steps/$name"
  "$name"
  echo "$state" >"$out/steps/$name"
}

# compile DIRECTORY SOURCES OPTION...
compile() {
  rm -rf "$1"
  mkdir -p "$1"
  find "$2" -name '*.java' -print0 | xargs -0 javac "${brief[@]/#/-J}" --release 8 -encoding UTF-8 -g -d "$1" "${@:3}"
}

libraries() {
  rm -rf "$out/lib"
  mvn -B -q -f sdk/java/pom.xml "$dependency:copy-dependencies" -DoutputDirectory="$out/lib" -Dmdep.useSubDirectoryPerScope
  mkdir "$out/lib/unpacked"
  (
    cd "$out/lib/unpacked"
    for jar in ../compile/*.jar; do
      jar xf "$jar"
      for notice in META-INF/{LICENSE,NOTICE}; do
        [[ ! -f $notice ]] || mv "$notice" "$notice-$(basename "$jar" .jar)"
      done
    done
    rm -rf META-INF/{MANIFEST.MF,versions} module-info.class
  )
}

classes() {
  compile "$out/classes" "$source" -cp "$out/lib/compile/*:$out/lib/provided/*" -processorpath "$out"/lib/provided/lombok-*.jar \
    -Xlint:all,-options,-processing,-serial,-overloads,-classfile "${strict[@]}"
}

native() {
  YR_PLATFORM='' scripts/cpp.sh build yr-jni
  install -DC build/cpp/jni/libyr-jni.so "$out/resources/native/$(uname -m)/libyr-jni.so"
}

arm64() {
  YR_PLATFORM=linux-arm64 scripts/cpp.sh build yr-jni
  install -DC build/linux-arm64/cpp/jni/libyr-jni.so "$out/resources/native/aarch64/libyr-jni.so"
}

# Each jar takes its place by a rename: workers may have the old one open.
jars() {
  local ours=(-C "$out/classes" . -C "$out/resources" native)
  # Without Maven, the SDK finds what it depends on in the jar beside it.
  printf 'Implementation-Version: %s\nClass-Path: %s\n' "$(<VERSION)" "${runtime##*/}" >"$out/steps/manifest"
  jar cfm "$out/draft" "$out/steps/manifest" "${ours[@]}"
  mv "$out/draft" "$sdk.jar"
  ln -f "$sdk.jar" "$out/faas-function-sdk-1.0.0.jar"
  jar cf0 "$out/draft" -C "$out/lib/unpacked" .
  jar uf0 "$out/draft" "${ours[@]}"
  mv "$out/draft" "$runtime"
  cp sdk/java/pom.xml "$out"
}

documentation() {
  jar cf "$sdk-sources.jar" -C "$source" .
  rm -rf "$out/expanded" "$out/javadoc"
  java "${brief[@]}" -jar "$out"/lib/provided/lombok-*.jar delombok -q "$source" -d "$out/expanded" -f pretty \
    -c "$out/lib/unpacked:$(echo "$out"/lib/provided/lombok-*.jar)"
  javadoc "${brief[@]/#/-J}" -quiet -Xdoclint:all,-missing -cp "$out/lib/compile/*:$out/lib/provided/*" -sourcepath "$out/expanded" \
    -subpackages org.yuanrong -exclude org.yuanrong.jni:org.yuanrong.runtime.server -d "$out/javadoc"
  jar cf "$sdk-javadoc.jar" -C "$out/javadoc" .
}

tests() {
  compile "$out/tests" test/java/src -cp "$runtime:$out/lib/test/*" -proc:none -Xlint:cast,rawtypes,unchecked,-options "${strict[@]}"
}

build() {
  step libraries sdk/java/pom.xml
  step classes sdk/java/pom.xml "$source"
  native
  [[ ${YR_PLATFORM:-} != linux-arm64 ]] || arm64
  step jars VERSION "$out/steps/classes" "$out/resources"
}

build_tests() {
  build
  step tests test/java/src "$out/steps/classes"
}

# install_as GROUP ARTIFACT VERSION
install_as() {
  local more=()
  [[ ! -f $sdk-sources.jar ]] || more=(-Dsources="$sdk-sources.jar" -Djavadoc="$sdk-javadoc.jar")
  mvn -B -q install:install-file -Dfile="$sdk.jar" -DpomFile="$out/pom.xml" -Dpackaging=jar \
    -DgroupId="$1" -DartifactId="$2" -Dversion="$3" "${more[@]}"
}

# format OPTION...: of the paths on the command line, else of all.
format() {
  local jar=$out/tools/${formatter/:/-}-all-deps.jar
  [[ -f $jar ]] || mvn -B -q "$dependency:copy" -Dartifact="com.google.googlejavaformat:$formatter:jar:all-deps" -DoutputDirectory="$out/tools"
  git ls-files -z --cached --others --exclude-standard "${paths[@]:-.}" | grep -z '\.java$' | xargs -0 java "${brief[@]}" -jar "$jar" "$@"
}

for tool in javac mvn; do
  command -v "$tool" >/dev/null || { echo "the Java SDK is built with a JDK 11 or newer and Maven; there is no $tool in PATH" >&2 && exit 1; }
done
mkdir -p "$out/steps"
exec 9>"$out/steps/lock" # suites that run side by side all begin with a build
flock 9
strict=() # warnings are errors only for lint: each JDK has new ones
paths=("${@:2}")

case ${1:-} in
build) build ;;
build-tests) build_tests ;;
package)
  [[ ! -x build/tools/gcc-arm64/g++ ]] || arm64
  build
  step documentation "$source"
  ;;
install)
  build
  install_as org.yuanrong yr-api-sdk "$(<VERSION)"
  install_as org.yuanrong yr-api-sdk 1.0.0
  install_as org.yuanrong yr-api-sdk v0.0.1
  install_as org.yuanrong faas-function-sdk 1.0.0
  install_as org.yuanrong.datasystem datasystem 0.9.2
  ;;
copy)
  build
  install -Dm644 -t "$2" "$sdk.jar" "$runtime" "$out/faas-function-sdk-1.0.0.jar" "$out/pom.xml"
  ;;
test) exec .venv/bin/python -m pytest -q test/java "${@:2}" 9>&- ;;
lint)
  format --dry-run --set-exit-if-changed
  strict=(-Werror)
  rm -f "$out"/steps/{classes,tests} # later builds reuse these classes
  build_tests
  ;;
format) format --replace ;;
*)
  sed -n '2,6s/^# //p' "$0" >&2
  exit 2
  ;;
esac
