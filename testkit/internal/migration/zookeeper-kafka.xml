<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>lockstep.testkit</groupId>
  <artifactId>zookeeper-kafka</artifactId>
  <version>1</version>
  <dependencies>
    <dependency><groupId>org.apache.kafka</groupId><artifactId>kafka_%s</artifactId><version>%s</version></dependency>
    <!-- Newer than the one of Kafka 2.1, whose client does not run on Java 17. -->
    <dependency><groupId>org.apache.zookeeper</groupId><artifactId>zookeeper</artifactId><version>3.5.9</version></dependency>
  </dependencies>
</project>
