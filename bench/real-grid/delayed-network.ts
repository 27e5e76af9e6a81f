import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { join } from 'node:path'

/**
 * Hosts in network namespaces, connected by a router that delays every packet. Requires root, `ip` and Perl. The hosts
 * share no link, because the kernel has one neighbour table for all namespaces and a full mesh would overflow it.
 */
export class DelayedNetwork {
  readonly #router = `roost-${process.pid}-router`
  readonly #hosts: string[] = []
  readonly #delayer: ChildProcess

  /** `delayMs` applies in each direction. */
  constructor(delayMs: number) {
    execFileSync('ip', ['netns', 'add', this.#router])
    const inside = ['netns', 'exec', this.#router]
    const settings = ['ip_forward=1', 'conf.all.rp_filter=0', 'conf.default.rp_filter=0']
    execFileSync('ip', [...inside, 'sysctl', '-qw', ...settings.map((setting) => `net.ipv4.${setting}`)])
    configure(this.#router, [
      'link set lo up',
      `addr add ${ROUTER_ADDRESS}/32 dev lo`,
      'tuntap add delay mode tun',
      'link set delay up txqueuelen 10000',
      'route add default dev delay table 100',
      'route add blackhole default',
    ])
    const script = join(import.meta.dirname, 'delay.pl')
    this.#delayer = spawn('ip', [...inside, 'nice', '-n', '-10', 'perl', script, 'delay', String(delayMs)], {
      stdio: ['pipe', 'inherit', 'inherit'],
    })
  }

  /** Adds host number `index`, from 0 to 252. Returns its address and the command prefix that runs a program there. */
  add(index: number): { readonly address: string; readonly through: readonly string[] } {
    const host = `roost-${process.pid}-host-${index}`
    const address = `192.0.2.${index + 1}`
    execFileSync('ip', ['netns', 'add', host])
    this.#hosts.push(host)
    configure(this.#router, [
      `link add port${index} type veth peer name eth netns ${host}`,
      `link set port${index} up`,
      `route add ${address}/32 dev port${index}`,
      `rule add iif port${index} table 100`,
    ])
    configure(host, [
      'link set lo up',
      'link set eth up',
      `addr add ${address}/32 dev eth`,
      `route add default via ${ROUTER_ADDRESS} dev eth onlink`,
    ])
    return { address, through: ['ip', 'netns', 'exec', host] }
  }

  /** Drops all packets to and from a host, without notifying anyone. */
  unplug(index: number): void {
    configure(this.#router, [`link set port${index} down`])
  }

  /** Returns the size of all IP packets sent so far. */
  sentBytes(): number {
    const json = execFileSync('ip', ['-n', this.#router, '-j', '-s', 'link', 'show', 'delay'], { encoding: 'utf8' })
    return (JSON.parse(json) as [{ stats64: { tx: { bytes: number } } }])[0].stats64.tx.bytes
  }

  end(): void {
    this.#delayer.kill()
    for (const namespace of [...this.#hosts, this.#router]) execFileSync('ip', ['netns', 'del', namespace])
  }
}

const ROUTER_ADDRESS = '192.0.2.254'

function configure(namespace: string, commands: readonly string[]): void {
  execFileSync('ip', ['-n', namespace, '-batch', '-'], { input: commands.join('\n') })
}
