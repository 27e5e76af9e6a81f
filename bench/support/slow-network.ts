import { execFileSync, spawn, type ChildProcess } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'

export interface LinkSpeed {
  readonly roundTripMs: number
  /** The rate of each host's uplink. */
  readonly mbitPerS: number
}

/** Hosts in network namespaces, numbered from 1, with a delay and limited uplinks. Requires root, `ip` and `cc`. */
export class SlowNetwork {
  readonly #prefix = `w${process.pid}-`
  readonly #namespaces: string[] = []
  #link: ChildProcess | undefined

  /** Compiles the link into `directory` and starts it. Call `end` even if this fails. */
  async start(directory: string, hostsCount: number, { roundTripMs, mbitPerS }: LinkSpeed): Promise<void> {
    const program = join(directory, 'wan-link')
    execFileSync('cc', ['-O2', '-o', program, join(import.meta.dirname, 'wan-link.c')])
    const args = [program, this.#prefix, hostsCount, roundTripMs / 2, mbitPerS].map(String)
    this.#link = spawn('nice', ['-n', '-10', ...args], { stdio: 'inherit' })
    while (!existsSync(`/sys/class/net/${this.#prefix}${hostsCount}`)) {
      if (this.#link.exitCode !== null) throw new Error('could not create the TUN devices; run this as root')
      await sleep(20)
    }
    for (let host = 1; host <= hostsCount; host++) {
      const name = `${this.#prefix}${host}`
      execFileSync('ip', ['netns', 'add', name])
      this.#namespaces.push(name)
      execFileSync('ip', ['link', 'set', name, 'netns', name])
      const commands = [
        'link set lo up',
        `addr add ${this.addressOf(host)}/24 dev ${name}`,
        `link set ${name} mtu 9000 txqueuelen 5000 up`,
      ]
      execFileSync('ip', ['-n', name, '-batch', '-'], { input: commands.join('\n') })
    }
  }

  addressOf(host: number): string {
    return `10.77.0.${host}`
  }

  /** Returns the words that run a program on a host. */
  through(host: number): [string, string] {
    return ['nsenter', `--net=/run/netns/${this.#prefix}${host}`]
  }

  sentBytes(host: number): number {
    const name = `${this.#prefix}${host}`
    const json = execFileSync('ip', ['-n', name, '-j', '-s', 'link', 'show', name], { encoding: 'utf8' })
    return (JSON.parse(json) as [{ stats64: { tx: { bytes: number } } }])[0].stats64.tx.bytes
  }

  end(): void {
    this.#link?.kill()
    for (const name of this.#namespaces.splice(0)) execFileSync('ip', ['netns', 'del', name])
  }
}
