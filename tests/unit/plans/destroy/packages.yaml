case: the packages that swarmbook added are removed last; kept packages are listed with the reason
observed:
  sw1: {disk: /dev/sdb, disk_contents: [btrfs:docker], family: debian, packages: [containerd, docker.io], repository_files: [/etc/apt/sources.list.d/docker.sources]}
  sw2: {family: debian, packages: [docker.io], retained_packages: [[lvm2, for /dev/sdb], [nftables, needed by web]]}
  sw3: {family: rhel}
changes:
  - {host: sw1, action: undo-layout, things: [/dev/sdb, 'btrfs:docker'], word: DESTROY}
  - {host: sw1, action: remove-packages, things: [containerd, docker.io, /etc/apt/sources.list.d/docker.sources], word: DESTROY}
  - {host: sw2, action: remove-packages, things: [docker.io], word: DESTROY, because: 'lvm2 stays, for /dev/sdb; nftables stays, needed by web'}
  - {host: sw3, action: remove-packages, word: DESTROY}
