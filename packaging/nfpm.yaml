# The .deb and the .rpm. `make release` replaces the words between @ and @.
name: blindpost
arch: "@arch@"
platform: linux
version: "@version@"
# The format demands an address. This one is reserved and reaches nobody: a publisher puts its own here.
maintainer: The authors of Blindpost <noreply@blindpost.invalid>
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
  # dpkg would ask about an edited conffile whenever a comment in ours changes. So the .deb has none, and
  # postinstall copies this file. rpm asks nothing, but would move away a file that the package stops owning.
  - src: "@build@/blindpost.yaml"
    dst: /usr/share/blindpost/blindpost.yaml
  - dst: /etc/blindpost
    type: dir
    file_info: {mode: 0755}
    packager: deb
  - src: "@build@/blindpost.yaml"
    dst: /etc/blindpost/blindpost.yaml
    type: config|noreplace
    file_info: {mode: 0644}
    packager: rpm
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
    packager: rpm
  - src: "@debian@/copyright"
    dst: /usr/share/doc/blindpost/copyright
    packager: deb
  - src: "@debian@/changelog.gz"
    dst: /usr/share/doc/blindpost/changelog.gz
    packager: deb
  - src: "@debian@/lintian-overrides"
    dst: /usr/share/lintian/overrides/blindpost
    packager: deb
  - src: "@build@/THIRD-PARTY-LICENSES"
    dst: /usr/share/doc/blindpost/THIRD-PARTY-LICENSES
scripts:
  postinstall: packaging/postinstall
  preremove: packaging/preremove
  postremove: packaging/postremove
