# Build from the root of a clone: docker build -f clusterd/deploy/Dockerfile -t lockstep .
FROM --platform=$BUILDPLATFORM golang:1.27-bookworm AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG TARGETARCH
RUN CGO_ENABLED=0 GOARCH=$TARGETARCH go build -trimpath -ldflags=-s -o /out/ ./clusterd ./cli/clusterctl

FROM alpine:3.22
RUN adduser -D -u 10001 -h /var/lib/lockstep lockstep
COPY --from=build /out/ /usr/local/bin/
USER 10001
WORKDIR /var/lib/lockstep
VOLUME /var/lib/lockstep
EXPOSE 9092-9094 4222 8080
HEALTHCHECK --interval=5s --start-period=60s CMD ["wget", "-q", "-O", "/dev/null", "http://127.0.0.1:8080/readyz"]
ENTRYPOINT ["clusterd"]
CMD ["serve", "--refuse-loopback"]
