"""Check that a node's kernel supports the packet filtering that Docker and swarmbook's firewall need."""

from collections.abc import Collection

from swarmbook.ssh.commands import sh

#: Prints a word for each feature that is known to be missing. If the firewall tools are installed, the script tries
#: them in a temporary network namespace. Otherwise it inspects the kernel's configuration and modules. If neither can
#: be read, nothing is printed.
NETFILTER_SCRIPT = sh(
    """config() { cat "/boot/config-$(uname -r)" || { [ -e /proc/config.gz ] || modprobe -q configs; zcat /proc/config.gz; }; } 2>/dev/null
lacks() { config | awk -v key="CONFIG_$1=" 'index($0, key) == 1 { found = 1 } END { exit found || !NR }'; }
takes() { unshare --net "$1" -w -t nat -A OUTPUT -m addrtype --dst-type LOCAL -m conntrack --ctstate NEW -j RETURN >/dev/null 2>&1; }
isolated=$(unshare --net echo yes 2>/dev/null)
if [ "$isolated" ] && command -v iptables >/dev/null; then
  takes iptables || { takes iptables-legacy && echo iptables-nft || echo modules; }
elif [ -d "/lib/modules/$(uname -r)" ] && command -v modprobe >/dev/null && ! modprobe -n -q -a xt_addrtype xt_conntrack; then echo modules
elif lacks NF_TABLES_IPV4; then echo iptables-nft
fi
if [ "$isolated" ] && command -v nft >/dev/null; then
  unshare --net nft 'add table inet t; add chain inet t c { type filter hook prerouting priority 0; }; add rule inet t c fib daddr type unicast ct direction reply accept' >/dev/null 2>&1 || echo nftables
elif lacks NF_TABLES_INET || lacks NFT_FIB_INET; then echo nftables
fi"""
)

_ADVICE_BY_FEATURE = {
    "modules": "Docker's iptables rules need the modules xt_addrtype and xt_conntrack; install them "
    "(RHEL family: dnf install kernel-modules-extra-$(uname -r); Ubuntu: apt-get install linux-modules-extra-$(uname -r))",
    "iptables-nft": "the kernel has no nftables for IPv4, so Docker needs the legacy iptables: "
    "apt-get install iptables && update-alternatives --set iptables /usr/sbin/iptables-legacy",
    "nftables": "the kernel cannot load swarmbook's firewall (nftables, family inet); set firewall: never, "
    "and restrict the cluster's ports outside the nodes",
}


def netfilter_problems(missing: Collection[str], *, firewall: bool) -> list[str]:
    """Describe each missing feature that the cluster needs, with its fix.

    ``missing`` holds the words that :data:`NETFILTER_SCRIPT` printed. nftables is needed only with ``firewall``.
    """
    return [text for word, text in _ADVICE_BY_FEATURE.items() if word in missing and (firewall or word != "nftables")]
