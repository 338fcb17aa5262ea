# An image with one file, which has the public certificate authorities in it. Build that file first, from the top of the repository:
#   CGO_ENABLED=0 GOOS=linux go build -trimpath -o deploy/atoll ./cmd/atoll
# 'go run ./cmd/release' makes the same image without Docker, and adds the licences that an image needs if you pass it on.
FROM scratch
COPY atoll /atoll
# A new volume takes over owner and mode of the folder that it is mounted on, and
# so it can be written by the user below. Bind mounts need the owner 65532 instead.
COPY --chown=65532:65532 volume/ /data/
COPY --chown=65532:65532 volume/ /certs/
COPY --chown=65532:65532 volume/ /backup/
COPY --chown=65532:65532 volume/ /tmp/
USER 65532:65532
# Registry, cluster, operations.
EXPOSE 5000 5100 5200
LABEL org.opencontainers.image.title="atoll" \
      org.opencontainers.image.description="A replicated container registry" \
      org.opencontainers.image.source="https://github.com/atollregistry/atoll" \
      org.opencontainers.image.licenses="Apache-2.0"
# A node without a quorum is healthy: it serves pulls by digest, and a restart would not help.
HEALTHCHECK --interval=10s --timeout=5s --start-period=10m0s CMD ["/atoll","node","health","--probe=read"]
ENTRYPOINT ["/atoll"]
CMD ["serve"]
