# All binaries in one image from scratch, run as a user without rights.
# Built from the repository's root: docker build -f deploy/Dockerfile .

# Any image with the Go toolchain and a shell; it may hold the modules already.
ARG BUILDER_IMAGE=golang:1.27-trixie
# It compiles on this machine's architecture for the image's. BuildKit tells both; without it, "linux"
# is this machine, and --build-arg TARGETARCH=arm64 compiles for another one.
FROM --platform=${BUILDPLATFORM:-linux} ${BUILDER_IMAGE} AS build
# The labels let a test remove what builds leave behind, and nothing else.
LABEL org.kvorum.stage=build
ENV CGO_ENABLED=0 GOTOOLCHAIN=local
WORKDIR /src
# The modules in a layer of their own, which changes of the source leave cached.
COPY go.work go.work.sum go.mod go.sum ./
RUN go mod download
# What .dockerignore lets in.
COPY . .
ARG VERSION
ARG TARGETARCH
RUN GOARCH=${TARGETARCH} go build -trimpath -tags grpcnotrace -ldflags "-s -w -X github.com/kvorum/kvorum/internal/svc.Version=${VERSION}" \
    -o /out/bin/ ./tools/kvorum ./services/node/cmd/kvorum-node ./services/watch/cmd/kvorum-watch ./services/etcd/cmd/kvorum-etcd \
    ./services/console/cmd/kvorum-console
# Backups in S3 need the public CAs, if the builder has them. It may lack cp.
WORKDIR /out/bin/etc/ssl/certs
RUN cas=/etc/ssl/certs/ca-certificates.crt; [ ! -f $cas ] || while IFS= read -r line; do printf '%s\n' "$line"; done <$cas >ca-certificates.crt
WORKDIR /out/data

FROM scratch
ARG VERSION
LABEL org.kvorum.stage=product \
    org.opencontainers.image.title=kvorum \
    org.opencontainers.image.description="A distributed key-value store for coordination data on NATS, with etcd's API" \
    org.opencontainers.image.source=https://github.com/kvorum/kvorum \
    org.opencontainers.image.licenses=Apache-2.0 \
    org.opencontainers.image.version=${VERSION:-0.11.0}
COPY --from=build /out/bin/ /
COPY LICENSE THIRD_PARTY_NOTICES /licenses/
# A new named volume takes the owner of the directory that it is mounted on.
COPY --from=build --chown=65532:65532 /out/data /data
# Gateways write the snapshots for etcd there before they send them.
COPY --from=build --chown=65532:65532 /out/data /tmp
USER 65532:65532
ENV PATH=/
EXPOSE 4222 2379
# Without a command, a cluster of one node to try. There is no entrypoint: a command
# names its program, kvorum-node, kvorum-watch, kvorum-etcd, kvorum-console
# or kvorum.
CMD ["kvorum", "dev", "--nodes=1", "--client-host=0.0.0.0", "--data-dir=/data"]
