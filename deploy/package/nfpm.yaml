# For 'go run ./cmd/release', which sets the variables and runs nfpm in a folder with the program,
# what the program has written (man, completion, atoll.yaml), the notices of its modules, and copies of docs and deploy.
name: atoll
arch: ${ARCH}
version: ${VERSION}
version_schema: none
section: net
priority: optional
maintainer: ${MAINTAINER}
homepage: https://github.com/atollregistry/atoll
license: Apache-2.0
description: |
  replicated container registry
  One program on three or more machines with disks serves docker, containerd,
  podman and other OCI clients, and goes on when a machine fails.
recommends: [logrotate]

contents:
  - {src: atoll, dst: /usr/bin/atoll}
  - {src: deploy/atoll.service, dst: /lib/systemd/system/atoll.service, packager: deb}
  - {src: deploy/atoll.service, dst: /usr/lib/systemd/system/atoll.service, packager: rpm}
  - {src: deploy/atoll-edge.service, dst: /lib/systemd/system/atoll-edge.service, packager: deb}
  - {src: deploy/atoll-edge.service, dst: /usr/lib/systemd/system/atoll-edge.service, packager: rpm}
  - {src: deploy/package/edge-settings, dst: /etc/default/atoll-edge, type: config|noreplace}
  - {src: deploy/atoll-address.service, dst: /lib/systemd/system/atoll-address.service, packager: deb}
  - {src: deploy/atoll-address.service, dst: /usr/lib/systemd/system/atoll-address.service, packager: rpm}
  - {src: deploy/atoll-report.service, dst: /lib/systemd/system/atoll-report.service, packager: deb}
  - {src: deploy/atoll-report.service, dst: /usr/lib/systemd/system/atoll-report.service, packager: rpm}
  - {src: deploy/atoll-report.timer, dst: /lib/systemd/system/atoll-report.timer, packager: deb}
  - {src: deploy/atoll-report.timer, dst: /usr/lib/systemd/system/atoll-report.timer, packager: rpm}
  - {src: deploy/package/report-user.service, dst: /usr/lib/systemd/user/atoll-report.service}
  - {src: deploy/atoll-report.timer, dst: /usr/lib/systemd/user/atoll-report.timer}
  - {src: deploy/package/report-settings, dst: /etc/default/atoll-report, type: config|noreplace}
  - {src: atoll.yaml, dst: /etc/atoll.yaml, type: config|noreplace, file_info: {group: atoll, mode: 0640}}
  - {dst: /etc/atoll, type: dir}
  - {src: deploy/package/logrotate, dst: /etc/logrotate.d/atoll, type: config|noreplace}

  - {src: man/*, dst: /usr/share/man/man1/}
  - {src: completion/atoll.bash, dst: /usr/share/bash-completion/completions/atoll}
  - {src: completion/atoll.fish, dst: /usr/share/fish/vendor_completions.d/atoll.fish}
  - {src: completion/atoll.zsh, dst: /usr/share/zsh/vendor-completions/_atoll, packager: deb}
  - {src: completion/atoll.zsh, dst: /usr/share/zsh/site-functions/_atoll, packager: rpm}

  - {dst: /usr/share/doc/atoll, type: dir}
  - {src: "*.md", dst: /usr/share/doc/atoll/}
  - {src: LICENSE, dst: /usr/share/doc/atoll/copyright}
  - {src: THIRD-PARTY-NOTICES.txt, dst: /usr/share/doc/atoll/}
  - {dst: /usr/share/doc/atoll/docs, type: dir}
  - {src: "docs/*.*", dst: /usr/share/doc/atoll/docs/}
  - {dst: /usr/share/doc/atoll/docs/contributing, type: dir}
  - {src: docs/contributing/*, dst: /usr/share/doc/atoll/docs/contributing/}

  - {dst: /usr/share/atoll, type: dir}
  - {dst: /usr/share/atoll/prometheus, type: dir}
  - {src: "deploy/prometheus/{alerts,scrape}.yaml", dst: /usr/share/atoll/prometheus/}
  - {dst: /usr/share/atoll/grafana, type: dir}
  - {src: deploy/grafana/atoll.json, dst: /usr/share/atoll/grafana/}
  - {dst: /usr/share/atoll/balancers, type: dir}
  - {src: "deploy/{haproxy-*.cfg,nginx.conf,Caddyfile,traefik*.yaml}", dst: /usr/share/atoll/balancers/}

scripts:
  preinstall: deploy/package/preinstall
  postinstall: deploy/package/postinstall
  preremove: deploy/package/preremove
  postremove: deploy/package/postremove

deb:
  compression: gzip:${LEVEL}
  predepends: [passwd]
  scripts: {templates: deploy/package/templates}
rpm:
  compression: gzip:${LEVEL}
  buildhost: atoll # not the machine's name, so that two builds are the same
overrides:
  deb: {depends: [debconf | debconf-2.0]}
  rpm: {depends: [/usr/sbin/useradd]}
