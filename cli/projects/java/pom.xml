<?xml version="1.0" encoding="UTF-8"?>
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>app</groupId>
  <artifactId>app</artifactId>
  <version>0.1.0</version>

  <properties>
    <!-- The SDK's folder. On another machine: mvn install:install-file -Dyr.sdk=FOLDER -->
    <yr.sdk>@SDK@</yr.sdk>
    <yr.jar>${yr.sdk}/yr-api-sdk-1.0.0.jar</yr.jar>
    <maven.compiler.source>8</maven.compiler.source>
    <maven.compiler.target>8</maven.compiler.target>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
  </properties>

  <dependencies>
    <!-- Add your dependencies here, so that they come before the SDK's on the class path. -->
    <dependency>
      <groupId>org.yuanrong</groupId>
      <artifactId>yr-api-sdk</artifactId>
      <version>@VERSION@</version>
    </dependency>
  </dependencies>

  <profiles>
    <!-- Until `mvn install:install-file` has put the SDK into your repository, it is taken from yr.jar,
         and projects that depend on this one do not inherit it. -->
    <profile>
      <id>sdk-by-path</id>
      <activation>
        <file>
          <missing>${user.home}/.m2/repository/org/yuanrong/yr-api-sdk/@VERSION@/yr-api-sdk-@VERSION@.jar</missing>
        </file>
      </activation>
      <dependencies>
        <dependency>
          <groupId>org.yuanrong</groupId>
          <artifactId>yr-api-sdk</artifactId>
          <version>@VERSION@</version>
          <scope>system</scope>
          <systemPath>${yr.jar}</systemPath>
        </dependency>
        <!-- Maven reads no pom for a jar by path. -->
        <dependency>
          <groupId>org.msgpack</groupId>
          <artifactId>jackson-dataformat-msgpack</artifactId>
          <version>0.9.12</version>
        </dependency>
        <dependency>
          <groupId>com.esotericsoftware.kryo</groupId>
          <artifactId>kryo5</artifactId>
          <version>5.7.1</version>
        </dependency>
        <dependency>
          <groupId>com.google.code.gson</groupId>
          <artifactId>gson</artifactId>
          <version>2.15.0</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>

  <build>
    <finalName>app</finalName>
    <plugins>
      <plugin>
        <artifactId>maven-install-plugin</artifactId>
        <version>3.2.0</version>
        <configuration>
          <file>${yr.jar}</file>
          <groupId>org.yuanrong</groupId>
          <artifactId>yr-api-sdk</artifactId>
          <version>@VERSION@</version>
          <packaging>jar</packaging>
          <pomFile>${yr.sdk}/pom.xml</pomFile>
        </configuration>
      </plugin>
      <plugin>
        <artifactId>maven-compiler-plugin</artifactId>
        <version>3.16.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-surefire-plugin</artifactId>
        <version>3.7.0</version>
      </plugin>
      <plugin>
        <artifactId>maven-jar-plugin</artifactId>
        <version>3.5.1</version>
      </plugin>
      <plugin>
        <artifactId>maven-dependency-plugin</artifactId>
        <version>3.11.0</version>
        <executions>
          <execution>
            <goals>
              <goal>copy-dependencies</goal>
            </goals>
            <configuration>
              <includeScope>compile</includeScope>
              <outputDirectory>${project.build.directory}</outputDirectory>
            </configuration>
          </execution>
        </executions>
      </plugin>
    </plugins>
  </build>
</project>
