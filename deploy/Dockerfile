# The image of the webhook: `docker build -f deploy/Dockerfile -t plimsoll:0.2.0 .` in the project's folder.
FROM rust:1.95-bookworm AS build
WORKDIR /plimsoll
COPY . .
RUN cargo build --profile dist --locked

FROM debian:bookworm-slim
COPY --from=build /plimsoll/target/dist/plimsoll /usr/local/bin/plimsoll
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/plimsoll"]
