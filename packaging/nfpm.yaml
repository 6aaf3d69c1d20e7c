# The .deb and the .rpm. `make release` replaces the words between @ and @.
name: blindpost
arch: "@arch@"
platform: linux
version: "@version@"
maintainer: The authors of Blindpost
description: |
  Relay that cannot read what it carries.
  A computer behind a router and the phones that are paired with it dial out to
  Blindpost. It passes encrypted messages between them, and keeps what a
  sleeping phone must not miss.
license: Apache-2.0
section: net
priority: optional
contents:
  - src: "@build@/blindpost"
    dst: /usr/bin/blindpost
  - src: "@build@/blindpost.service"
    dst: /usr/lib/systemd/system/blindpost.service
  - src: "@build@/blindpost-bridge@.service"
    dst: /usr/lib/systemd/system/blindpost-bridge@.service
  - src: "@build@/sysusers.conf"
    dst: /usr/lib/sysusers.d/blindpost.conf
  - src: "@build@/blindpost.yaml"
    dst: /etc/blindpost/blindpost.yaml
    type: config|noreplace
    file_info: {mode: 0644}
  - src: "@build@/blindpost.1.gz"
    dst: /usr/share/man/man1/blindpost.1.gz
  - src: "@build@/blindpost.bash"
    dst: /usr/share/bash-completion/completions/blindpost
  - src: "@build@/blindpost.fish"
    dst: /usr/share/fish/vendor_completions.d/blindpost.fish
  - src: "@docs@"
    dst: /usr/share/doc/blindpost
    type: tree
  - src: "@build@/LICENSE"
    dst: /usr/share/doc/blindpost/copyright
  - src: "@build@/THIRD-PARTY-LICENSES"
    dst: /usr/share/doc/blindpost/THIRD-PARTY-LICENSES
scripts:
  postinstall: packaging/postinstall
  preremove: packaging/preremove
  postremove: packaging/postremove
