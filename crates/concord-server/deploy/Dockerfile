# The image of `concord-server`. In the root of the repository:
#   docker build -f crates/concord-server/deploy/Dockerfile -t concord-server .
FROM rust:1-bookworm AS build
WORKDIR /source
COPY . .
# A build of this package alone leaves out the switch that disables safety checks.
RUN cargo build --locked --release --package concord-server

FROM debian:bookworm-slim
# The health check needs curl. A new named volume inherits the owner of /data.
RUN apt-get update \
    && apt-get install -y --no-install-recommends curl \
    && rm -rf /var/lib/apt/lists/* \
    && install -d -o 65532 -g 65532 /data
COPY --from=build /source/target/release/concord-server /usr/local/bin/concord-server
USER 65532:65532
ENV CONCORD_DATA=/data
# IPv6 and IPv4, or only IPv4 where the kernel lacks IPv6.
ENV CONCORD_LISTEN=[::]
ENV CONCORD_METRICS_LISTEN=[::]:9121
VOLUME /data
# Clients, peers, and probes with metrics.
EXPOSE 6379 7379 9121
# A long command fails the check for up to twice the step limit of 10 s.
HEALTHCHECK --interval=5s --retries=6 --timeout=5s --start-period=60s \
    CMD ["curl", "--fail", "--silent", "--noproxy", "*", "http://127.0.0.1:9121/ready"]
ENTRYPOINT ["concord-server"]
CMD ["serve"]
