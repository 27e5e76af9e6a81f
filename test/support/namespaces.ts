import { execFileSync, spawnSync } from 'node:child_process'

/**
 * Test networks built from network namespaces: a public network whose hosts can reach each other, and home networks
 * behind NAT routers that allow only outbound connections. Tests can partition the public network, unplug hosts and
 * change their addresses. Everything stays on this machine, uses documentation addresses (RFC 5737, RFC 3849) for the
 * public network, and is removed afterwards. Requires root, `ip` and `nft`.
 */

/** A host in a test network. */
export interface TestHost {
  /** The command prefix that runs a program on this host. */
  readonly through: readonly string[]
  /** A unique number, which is also the last part of the host's public addresses. */
  readonly number: number
}

/** One direction between two public hosts. */
export type Route = readonly [from: TestHost, to: TestHost]

/** Returns why network namespaces are unavailable, or undefined if they work. */
export function whyNoNamespaces(): string | undefined {
  const probe = `roost-probe-${process.pid}`
  try {
    run('ip', 'netns', 'add', probe)
    try {
      inside(probe, 'nft', 'add', 'table', 'ip', 'probe')
    } finally {
      run('ip', 'netns', 'del', probe)
    }
    return undefined
  } catch (thrown) {
    return `network namespaces with nftables are unavailable: ${(thrown as Error).message.split('\n')[0]}`
  }
}

/** All home networks use the same private prefix, as real ones often do. */
const HOME = '192.168.1'

export class TestInternet {
  readonly #namespaces: string[] = []
  readonly #prefix = `roost-${process.pid}`
  readonly #hub: string
  #count = 0

  constructor() {
    sweep()
    this.#hub = this.#add('hub')
    inside(this.#hub, 'ip', 'link', 'add', 'bridge', 'type', 'bridge')
    inside(this.#hub, 'ip', 'link', 'set', 'bridge', 'up')
  }

  /** Adds a host with public IPv4 and IPv6 addresses. */
  publicHost(): TestHost {
    const namespace = this.#add('public')
    this.#join(namespace)
    return this.#host(namespace)
  }

  /** Adds a host behind its own NAT router. A symmetric NAT picks a new external port for each connection. */
  hiddenHost({ isSymmetric = false } = {}): TestHost {
    const router = this.#add('router')
    const namespace = this.#add('hidden')
    this.#join(router)
    link(router, 'inner', namespace, 'eth')
    inside(router, 'ip', 'addr', 'add', `${HOME}.1/24`, 'dev', 'inner')
    inside(namespace, 'ip', 'addr', 'add', `${HOME}.${this.#count}/24`, 'dev', 'eth')
    inside(namespace, 'ip', 'route', 'add', 'default', 'via', `${HOME}.1`)
    inside(router, 'sysctl', '-qw', 'net.ipv4.ip_forward=1')
    const rules = `
      table ip home {
        chain out { type nat hook postrouting priority srcnat; oifname "eth" masquerade ${isSymmetric ? 'fully-random' : ''}; }
        chain through { type filter hook forward priority filter; policy drop;
          iifname "inner" accept; ct state established,related accept; }
        chain in { type filter hook input priority filter; iifname "eth" ct state new drop; }
      }`
    inside(router, 'nft', rules)
    return this.#host(namespace)
  }

  /** Gives a host a firewall that silently drops new TCP connections in one direction, except to one port. */
  allowOnly({ through }: TestHost, hook: 'input' | 'output', port: number): void {
    const rules = `
      table inet firewall {
        chain only { type filter hook ${hook} priority filter;
          ip daddr 127.0.0.1 accept; tcp flags == syn tcp dport != ${port} drop; }
      }`
    inside(through.at(-1)!, 'nft', rules)
  }

  /** Silently drops all traffic between two sets of public hosts until `heal` is called. */
  cut(one: readonly TestHost[], other: readonly TestHost[]): void {
    const routes = one.flatMap((from) => other.map((to): Route => [from, to]))
    this.drop([...routes, ...routes.map(([from, to]): Route => [to, from])])
  }

  /** Silently drops the traffic on these routes, and on no others. */
  drop(routes: readonly Route[]): void {
    const drops = routes.map(([from, to]) => `iifname "${portOf(from.number)}" oifname "${portOf(to.number)}" drop;`)
    const rules = `
      add table bridge cut; delete table bridge cut
      table bridge cut {
        chain between { type filter hook forward priority filter; ${drops.join(' ')} }
      }`
    inside(this.#hub, 'nft', rules)
  }

  heal(): void {
    inside(this.#hub, 'nft', 'add table bridge cut; delete table bridge cut')
  }

  /** Disconnects or reconnects a public host at the bridge, without touching the host's own interface. */
  plug({ number }: TestHost, isIn: boolean): void {
    inside(this.#hub, 'ip', 'link', 'set', portOf(number), isIn ? 'up' : 'down')
  }

  /** Replaces a public host's addresses, like a new DHCP lease and IPv6 prefix. Returns the IPv4 one. */
  readdress({ through, number }: TestHost): string {
    const namespace = through.at(-1)!
    inside(namespace, 'ip', 'addr', 'flush', 'dev', 'eth', 'scope', 'global')
    address(namespace, number + RENUMBERED)
    return addressOf({ number: number + RENUMBERED })
  }

  end(): void {
    for (const namespace of this.#namespaces.splice(0)) run('ip', 'netns', 'del', namespace)
  }

  #add(kind: string): string {
    const name = `${this.#prefix}-${kind}-${++this.#count}`
    run('ip', 'netns', 'add', name)
    this.#namespaces.push(name)
    inside(name, 'ip', 'link', 'set', 'lo', 'up')
    return name
  }

  #host(namespace: string): TestHost {
    return { through: ['ip', 'netns', 'exec', namespace], number: this.#count }
  }

  /** Connects a namespace to the public network and assigns its addresses. */
  #join(namespace: string): void {
    const port = portOf(this.#count)
    link(this.#hub, port, namespace, 'eth')
    inside(this.#hub, 'ip', 'link', 'set', port, 'master', 'bridge')
    address(namespace, this.#count)
  }
}

/** Removes namespaces left behind by killed test processes. */
function sweep(): void {
  for (const [name, pid] of execFileSync('ip', ['netns', 'list'], { encoding: 'utf8' }).matchAll(
    /^roost-(\d+)-\S+/gm,
  )) {
    try {
      process.kill(Number(pid), 0)
    } catch {
      // Ignore failure: a concurrent test may have removed it already.
      spawnSync('ip', ['netns', 'del', name])
    }
  }
}

/** Returns a public host's IPv4 address. */
export function addressOf({ number }: Pick<TestHost, 'number'>): string {
  return `192.0.2.${number}`
}

function portOf(number: number): string {
  return `port${number}`
}

/** Offset for changed addresses. Host numbers must stay below it. */
const RENUMBERED = 100

function address(namespace: string, number: number): void {
  inside(namespace, 'ip', 'addr', 'add', `${addressOf({ number })}/24`, 'dev', 'eth')
  inside(namespace, 'ip', 'addr', 'add', `2001:db8::${number}/64`, 'dev', 'eth', 'nodad')
}

function link(left: string, leftName: string, right: string, rightName: string): void {
  inside(left, 'ip', 'link', 'add', leftName, 'type', 'veth', 'peer', 'name', rightName, 'netns', right)
  inside(left, 'ip', 'link', 'set', leftName, 'up')
  inside(right, 'ip', 'link', 'set', rightName, 'up')
}

function inside(namespace: string, ...command: readonly string[]): void {
  run('ip', 'netns', 'exec', namespace, ...command)
}

function run(program: string, ...args: readonly string[]): void {
  execFileSync(program, args, { stdio: ['ignore', 'ignore', 'pipe'] })
}
