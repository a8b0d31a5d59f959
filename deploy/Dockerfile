# Cairn's image, for amd64 or arm64. In the root of a clone:
#   docker build --file deploy/Dockerfile --tag localhost/cairn .
# BASE may be any image of Debian 12 or 13. The build also needs PyPI and conda-forge, for GCC 16 and CMake 4.4.
ARG BASE=debian:13

# tests/run and deploy/static-build use this stage too, with their own OPTIONS.
FROM $BASE AS tools
COPY deploy/install-deps deploy/libraries /deploy/
COPY deploy/toolchain /deploy/toolchain
RUN /deploy/install-deps
ARG OPTIONS=--packages
RUN /deploy/install-deps $OPTIONS && apt-get -qq update

# deploy/image replaces this stage with the packages of a release.
FROM tools AS build
COPY . /cairn
# For example, "parallel=2" needs less memory, and "noopt" less time.
ARG DEB_BUILD_OPTIONS
RUN /cairn/deploy/packages

FROM $BASE
COPY --from=build /cairn/build/packages/cairn*.deb /tmp/
COPY deploy/container-start /usr/bin/cairn-container-start
# The user has a fixed number, because volumes outlive images. A new volume takes the mode of /var/lib/cairn, and any
# user ID must be able to write it. A node's own files are private.
RUN echo cairn:x:7400:7400::/var/lib/cairn:/usr/sbin/nologin >>/etc/passwd \
    && echo cairn:x:7400: >>/etc/group \
    && apt-get -qq update \
    && DEBIAN_FRONTEND=noninteractive apt-get -qq install --no-install-recommends socat /tmp/cairn*.deb \
    && apt-get clean \
    && rm -r /tmp/cairn*.deb /var/lib/apt/lists/* \
    && chmod 1777 /var/lib/cairn \
    && chmod 755 /usr/bin/cairn-container-start \
    && sha256sum /etc/cairn/cairnd.conf >/usr/share/cairn/cairnd.conf.sha256
USER 7400:7400
# Commands write plans and reports to their working directory.
WORKDIR /tmp
VOLUME /var/lib/cairn
EXPOSE 7400 7500 9092 9404
CMD ["cairn-container-start"]
