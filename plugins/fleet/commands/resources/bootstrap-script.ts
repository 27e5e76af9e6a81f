import { shellWord } from '../../../../overlay/index.ts'

export interface Bootstrap {
  readonly ticket: string
  readonly roost: { readonly from: string; readonly sha256: string } | undefined
  readonly allow: string | undefined
  readonly hasSudo: boolean
}

/** Everything runs from `main` without input, so that the script can be piped to `ssh HOST sh`. */
const BODY = `
has() { command -v "$1" >/dev/null; }
is_root() { [ "$(id -u)" = 0 ]; }
fail() { echo "roost bootstrap: $*" >&2; exit 1; }

install_tools() {
  set --
  has bwrap || set -- bubblewrap
  has curl || set -- "$@" curl ca-certificates
  for tool in perl tar $sudo; do has "$tool" || set -- "$@" "$tool"; done
  if [ $# = 0 ]; then return
  elif has apt-get; then apt-get update -q; apt_install "$@"
  elif has dnf; then dnf -y install "$@"
  else fail "install $* first"
  fi
}

apt_install() { DEBIAN_FRONTEND=noninteractive apt-get install -qy -oDPkg::Lock::Timeout=300 "$@"; }

install_roost() {
  [ -n "$package" ] || fail "roost is not installed; give the path of its .deb or .tar.gz as an argument"
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  case \${package%%[?]*} in *.deb) file=$work/roost.deb ;; *) file=$work/roost.tar.gz ;; esac
  case $package in
    http://* | https://*) curl -fsSLg --retry 5 --output "$file" "$package" ;;
    *) cp -- "$package" "$file" ;;
  esac
  [ -z "$sha256" ] || echo "$sha256  $file" | sha256sum --check --status || fail "$package has the wrong SHA-256"
  case $file in
    *.deb) is_root || fail "only root can install a Debian package; use the tarball"; apt_install "$file" ;;
    *) mkdir -p "$prefix"; tar -xf "$file" -C "$prefix" --strip-components=1 --no-overwrite-dir ;;
  esac
}

create_account() {
  id roost >/dev/null 2>&1 || useradd --system --create-home --home-dir /var/lib/roost roost
  [ -z "$sudo" ] || echo 'roost bootstrap: granting the account roost passwordless sudo in /etc/sudoers.d/roost' >&2
  [ -z "$sudo" ] || (umask 337; echo 'roost ALL=(root) NOPASSWD: ALL' >/etc/sudoers.d/roost)
  roost service setup --yes
}

as_daemon() {
  if is_root; then env -u XDG_CONFIG_HOME -u XDG_DATA_HOME -u XDG_STATE_HOME -u XDG_RUNTIME_DIR runuser -u roost -- "$@"
  else "$@"
  fi
}

main() {
  umask 022
  package=\${1:-$package}
  if is_root; then prefix=/usr/local; else prefix=$HOME/.local; fi
  export PATH="$prefix/bin:$PATH:/usr/sbin:/sbin"
  if is_root; then install_tools; fi
  has roost || install_roost
  cd /
  if is_root; then create_account; fi
  echo "$ticket" | as_daemon roost join --ticket-file -
  if [ ! -d /run/systemd/system ]; then echo 'roost bootstrap: without systemd, roost will not start at boot' >&2
  elif is_root; then roost service install --run-as roost
  else roost service install
  fi
  as_daemon roost fleet enroll --yes \${allow:+--allow "$allow"}
  echo 'this machine now catches up with the last rollout that selects it; see "roost fleet verify"'
}

main "$@" </dev/null
`

export function shellScriptOf({ ticket, roost, allow, hasSudo }: Bootstrap): string {
  const values = { ticket, package: roost?.from, sha256: roost?.sha256, allow, sudo: hasSudo ? 'sudo' : '' }
  return [
    '#!/bin/sh',
    "# Installs roost, joins a grid and lets the grid's admins manage this machine. It can be repeated.",
    '# Run as root, it creates the account "roost". Otherwise it installs into ~/.local.',
    ...(hasSudo
      ? ["# IT GRANTS SUDO to that account, without a password: the grid's admins can then act as root here."]
      : []),
    'set -eu',
    ...Object.entries(values).map(([name, value = '']) => `${name}=${shellWord(value)}`),
    BODY,
  ].join('\n')
}

/** Wraps the script in cloud-init's user data. */
export function cloudConfigOf(script: string): string {
  return `#cloud-config
write_files:
  - path: /run/roost-bootstrap
    permissions: '0600'
    content: |
${script.replaceAll(/^(?=.)/gm, '      ')}runcmd:
  - [sh, /run/roost-bootstrap]
`
}
