# Two sites on one machine, for evaluation. There is no authentication, so ports are published on loopback only.
# Containers use east:19092 and west:19092; the host uses 127.0.0.1:9092 and 127.0.0.1:29092.
name: lockstep

x-site: &site
  build: {context: ../.., dockerfile: clusterd/deploy/Dockerfile}
  stop_grace_period: 2m

services:
  east:
    <<: *site
    command:
      - serve
      - --cluster-id=east
      - --insecure-listen
      - --set=listener.security.protocol.map=INTERNAL:PLAINTEXT,HOST:PLAINTEXT
      - --kafka-listen=INTERNAL://0.0.0.0:19092
      - --kafka-listen=HOST://0.0.0.0:9092
      - --advertise=INTERNAL://east
      - --advertise=HOST://127.0.0.1
      - --http-listen=0.0.0.0:8080
      - --http-host=east
    ports: ["127.0.0.1:9092-9094:9092-9094", "127.0.0.1:8080:8080"]
    volumes: ["east:/var/lib/lockstep"]

  west:
    <<: *site
    command:
      - serve
      - --cluster-id=west
      - --insecure-listen
      - --set=listener.security.protocol.map=INTERNAL:PLAINTEXT,HOST:PLAINTEXT
      - --kafka-listen=INTERNAL://0.0.0.0:19092
      - --kafka-listen=HOST://0.0.0.0:29092
      - --advertise=INTERNAL://west
      - --advertise=HOST://127.0.0.1
      - --http-listen=0.0.0.0:8080
      - --http-host=west
    ports: ["127.0.0.1:29092-29094:29092-29094", "127.0.0.1:28080:8080"]
    volumes: ["west:/var/lib/lockstep"]

volumes:
  east:
  west:
