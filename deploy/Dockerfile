# The image of `make image`, for those who have Docker. docs/install.md has the commands.
FROM rust:1.95-bookworm AS build
WORKDIR /source
COPY . .
# Without musl-gcc, this links glibc statically.
RUN binary=$(PROFILE=release deploy/dist/static.sh) && cp "$binary" /plimsoll && mkdir /links && ln -s /plimsoll /links/plimsoll

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /plimsoll /plimsoll
COPY --from=build /links /usr/local/bin
USER 65532:65532
ENTRYPOINT ["/plimsoll"]
