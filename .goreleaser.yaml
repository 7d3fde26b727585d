# Run deploy/release.sh, which sets FOCI_VERSION and FOCI_MANUALS and packages the chart.
# To build one package, deploy/deb/build.sh replaces "dist" and "targets", and stops at "checksum".
version: 2
project_name: foci
dist: dist

snapshot:
  version_template: "{{ .Env.FOCI_VERSION }}"

before:
  hooks:
    - deploy/deb/manuals.sh "{{ .Env.FOCI_MANUALS }}"

builds:
  - main: ./cmd/foci
    targets: [linux_amd64, linux_arm64, darwin_arm64, windows_amd64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    ldflags: [-w]

archives:
  - files: [LICENSE, README.md, CHANGELOG.md]
    format_overrides:
      - {goos: windows, formats: [zip]}

# The package does not own /var/lib/foci, so removing or purging the package keeps the data.
nfpms:
  - formats: [deb]
    file_name_template: "{{ .ConventionalFileName }}"
    maintainer: Foci <https://github.com/foci-store/foci>
    section: admin
    priority: optional
    description: |-
      masterless, append-only object store
      Foci gives several machines with disks one key space, in which every write is
      stored by a majority of its replicas, or fails with an error that says so.
    dependencies: [systemd]
    recommends: [fuse3]
    scripts:
      postinstall: deploy/deb/postinst.sh
      preremove: deploy/deb/prerm.sh
    contents:
      # The modes are explicit, because the modes in a checkout depend on its owner's umask.
      - {src: deploy/deb/foci.toml, dst: /etc/foci/foci.toml, type: config, file_info: &readable {mode: 0644}}
      - {src: deploy/systemd/foci.service, dst: /lib/systemd/system/foci.service, file_info: *readable}
      - {src: deploy/systemd/foci.sysusers.conf, dst: /usr/lib/sysusers.d/foci.conf, file_info: *readable}
      - {src: LICENSE, dst: /usr/share/doc/foci/copyright, file_info: *readable}
      - {src: deploy/prometheus/foci.rules.yml, dst: /usr/share/doc/foci/foci.rules.yml, file_info: *readable}
      - {src: deploy/grafana/foci.json, dst: /usr/share/doc/foci/foci.json, file_info: *readable}
      - {src: "{{ .Env.FOCI_MANUALS }}/", dst: /usr/share, file_info: *readable}
      # mount and umount find their helpers by the type: foci in /etc/fstab, and fuse.foci in the mount table.
      - {src: /usr/bin/foci, dst: /sbin/mount.foci, type: symlink}
      - {src: /usr/bin/foci, dst: /sbin/mount.fuse.foci, type: symlink}
      - {src: /usr/bin/foci, dst: /sbin/umount.foci, type: symlink}
      - {src: /usr/bin/foci, dst: /sbin/umount.fuse.foci, type: symlink}

sboms:
  - artifacts: binary
    documents: ["foci_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    args: [scan, "file:$artifact", --source-name, foci, --source-version, "{{ .Version }}", --output, "cyclonedx-json=$document"]
    env: [SYFT_CHECK_FOR_APP_UPDATE=false]

checksum:
  name_template: SHA256SUMS
  extra_files: &chart
    - glob: .release/foci-*.tgz

changelog:
  disable: true

release:
  github: {owner: foci-store, name: foci}
  extra_files: *chart
  header: See [CHANGELOG.md](https://github.com/foci-store/foci/blob/{{ .Tag }}/CHANGELOG.md) before you upgrade.
