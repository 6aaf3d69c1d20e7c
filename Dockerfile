# The relay in a container. Nothing is pulled and nothing is run while this is built: the
# program needs no libc and brings the roots of the certificate authorities. `make image`
# puts the program, the licences and an empty folder into bin/container and builds it from there.
FROM scratch
COPY blindpost *LICENSE* /
# A new volume takes over who this folder belongs to.
COPY --chown=65532:65532 data /data
ENV BLINDPOST_DATA_DIR=/data BLINDPOST_METRICS_LISTEN=:9464
USER 65532:65532
VOLUME /data
EXPOSE 8443 9464
# It asks with the BLINDPOST_ variables: set the address and the certificate with them, not
# with flags.
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s --retries=3 CMD ["/blindpost", "health"]
STOPSIGNAL SIGTERM
ENTRYPOINT ["/blindpost"]
CMD ["serve"]
