# Run `npm run package` first. See docs/install.md.
ARG BASE=docker.io/library/debian:12-slim
FROM ${BASE}

RUN apt-get update \
 && apt-get install -y --no-install-recommends bubblewrap ca-certificates perl tini \
 && rm -rf /var/lib/apt/lists/*
RUN --mount=type=bind,source=dist/packages,target=/mnt \
    dpkg --install /mnt/roost_*_"$(dpkg --print-architecture)".deb \
 && useradd --create-home --home-dir /var/lib/roost roost

USER roost
WORKDIR /var/lib/roost
# The node's identity, the user's keys and all stored files.
VOLUME /var/lib/roost
EXPOSE 7667
# The daemon must not be process 1, which has to reap orphans and which the watchdog cannot kill.
ENTRYPOINT ["tini", "--", "roost"]
CMD ["up", "--join", "env", "--watchdog", "15s"]
