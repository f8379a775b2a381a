# A lab machine: Debian with systemd, sshd and the other software of a new cloud host. The Docker Engine is installed
# but disabled. Phase 03 starts it, after phase 02 has mounted its disk. Its SysV init script is deleted, because
# systemd spends half a second in Perl to keep the script in sync with the unit.
ARG BASE=debian:trixie-slim
FROM ${BASE}
ENV container=docker
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      $(apt-cache policy docker-cli | grep -q 'Candidate: [0-9]' && echo docker-cli) btrfs-progs ca-certificates docker.io fdisk iproute2 iptables iputils-ping nftables \
      openssh-server procps sudo systemd systemd-sysv \
 && rm /etc/init.d/docker \
 && systemctl disable docker.service docker.socket containerd.service \
 && systemctl mask systemd-modules-load.service systemd-udevd.service systemd-networkd.service systemd-resolved.service systemd-timesyncd.service \
      getty.target console-getty.service systemd-logind.service apt-daily.timer apt-daily-upgrade.timer e2scrub_all.timer fstrim.timer \
      systemd-sysctl.service systemd-binfmt.service proc-sys-fs-binfmt_misc.automount proc-sys-fs-binfmt_misc.mount \
      dev-hugepages.mount dev-mqueue.mount sys-fs-fuse-connections.mount sys-kernel-config.mount sys-kernel-debug.mount sys-kernel-tracing.mount \
 && rm -f /etc/ssh/ssh_host_* /etc/machine-id /var/lib/dbus/machine-id && touch /etc/machine-id \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* /usr/share/man/* /usr/share/locale/* /var/log/*.log
COPY sshd.conf /etc/ssh/sshd_config.d/10-lab.conf
COPY lab-machine /usr/local/sbin/lab-machine
COPY lab-machine.service /etc/systemd/system/lab-machine.service
COPY engine.conf /etc/systemd/system/docker.service.d/lab.conf
# The .updated files make systemd skip its post-update services, which a cloud host has already run.
RUN chmod 755 /usr/local/sbin/lab-machine && systemctl enable lab-machine.service ssh.service && systemctl set-default multi-user.target \
 && touch /etc/.updated /var/.updated
STOPSIGNAL SIGRTMIN+3
CMD ["/usr/local/sbin/lab-machine", "init"]
