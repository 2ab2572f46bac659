# The deb and the rpm. scripts/packages.sh sets the variables, and runs nfpm where it has put the files.
name: yr
version: ${VERSION}
release: ${RELEASE}
arch: ${ARCH}
maintainer: The yr authors
license: Apache-2.0
section: devel
description: |
  Turns machines into one computer
  Functions, objects, keys, streams, HTTP services, durable tasks and actors.
  Has the yr command, a systemd service, and the SDKs for Python, C++ and Java.
contents:
  - {src: usr, dst: /usr, type: tree}
  - {src: packaging/config.toml, dst: /usr/share/yr/config.toml}
  - {src: packaging/apparmor, dst: /usr/share/yr/apparmor}
  - {src: configs/yuanrong.service, dst: /usr/lib/systemd/system/yuanrong.service}
  - src: packaging/service.env
    dst: /etc/yuanrong/service.env
    type: config|noreplace
    file_info: {mode: 0600}
scripts:
  postinstall: packaging/postinstall.sh
  preremove: packaging/preremove.sh
umask: 0o022
overrides:
  deb:
    depends:
      - libc6 (>= ${GLIBC})
      - libstdc++6 (>= ${GCC})
      - passwd
      - python3 (>= 3.9)
      - python3-cloudpickle (>= 2.2)
      - python3-msgpack (>= 1.0.3)
    recommends: [libssl3 | libssl1.1, python3-venv]
    suggests: [runc, runsc, slirp4netns, uidmap]
  rpm:
    depends:
      - glibc >= ${GLIBC}
      - libstdc++ >= ${GCC}
      - findutils
      - /usr/sbin/useradd
      - python3 >= 3.9
      - python3-cloudpickle >= 2.2
      - python3-msgpack >= 1.0.3
