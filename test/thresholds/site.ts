import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { quoted } from '../../aem/execution/system/index.ts'
import { SOCKET_NAME } from '../../node/data/index.ts'
import type { Machine } from '../support/machine.ts'
import { gridOf, stablePort, type Member } from '../support/machines.ts'

/** Catches a hang, even with several seeds on one busy machine. */
const SCRIPT_MS_MAX = 600_000
const REPORTED_CHARS_MAX = 1_500

/**
 * Returns a script that writes seeded, incompressible items to out/1, out/2 and so on, or only those that its arguments
 * name. It uses Perl, which isolated jobs can reach.
 */
function generatorOf(sizes: readonly number[], seed: number): string {
  return `mkdir -p out; perl - "$@" <<'END'
@sizes = (0, ${sizes.join(',')});
for $item (@ARGV ? @ARGV : 1 .. $#sizes) {
  srand ${seed % 2 ** 16} * 65536 + $item;
  $left = $sizes[$item];
  $words = $left < 65536 ? 1 + int $left / 4 : 16384;
  $block = pack 'N*', map rand 2**32, 1 .. $words;
  open $file, '>', "out/$item" or die $!;
  for (; $left > 0; $left -= 65536) { print $file substr $block ^ pack('N', rand 2**32) x $words, 0, $left }
  close $file or die $!;
}
END
`
}

/** Daemons of different members with default settings. Scripts call their CLIs as `n1`, `n2` and so on. */
export class Site {
  readonly machines: Machine[] = []
  #members: Member[] = []
  #directory = ''
  #casesCount = 0

  /** The current case's project folder. It starts with the script `generate`, whose items are in ../out. */
  get folder(): string {
    return join(this.#directory, 'project')
  }

  /** A volume name that no earlier case has used. */
  get volume(): string {
    return `volume${this.#casesCount}`
  }

  /** The socket of the first daemon. */
  get socket(): string {
    return join(this.machines[0]!.dataDir, SOCKET_NAME)
  }

  async start(count: number, launcher: string): Promise<void> {
    this.#members = await gridOf(count, this.machines, stablePort, { all: '', launcher })
    mkdirSync(this.#bin)
    for (const [at, { env }] of this.machines.entries()) {
      const variables = Object.entries(env).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
      const words = [...variables, launcher].map(quoted).join(' ')
      writeFileSync(join(this.#bin, `n${at + 1}`), `#!/bin/sh\nexec env -i ${words} "$@"\n`, { mode: 0o755 })
    }
  }

  /** Runs a case in a new folder. */
  async withItems(sizes: readonly number[], seed: number, run: () => Promise<void>): Promise<void> {
    this.#directory = mkdtempSync(join(this.machines[0]!.home, 'case-'))
    this.#casesCount++
    try {
      mkdirSync(this.folder)
      writeFileSync(join(this.folder, 'generate'), generatorOf(sizes, seed + this.#casesCount))
      await this.sh(`cd ..; sh project/generate; test "$(ls out | wc -l)" = ${sizes.length}`)
      await run()
    } finally {
      await rm(this.#directory, { recursive: true, force: true })
    }
  }

  /** Runs Bash in the project folder. Throws with the first command that fails. `$ON2` and `$ON3` choose a job's node. */
  async sh(script: string): Promise<void> {
    const log = join(this.#directory, 'log')
    const prelude = `exec >>${quoted(log)} 2>&1; set -Eeuo pipefail; trap 'echo "status $? from: $BASH_COMMAND"' ERR`
    const env = {
      PATH: `${this.#bin}:${process.env['PATH']}`,
      V: this.volume,
      ON2: '--where=Name=="n2"',
      ON3: '--where=Name=="n3"',
    }
    const options = { cwd: this.folder, env, detached: true, timeout: SCRIPT_MS_MAX }
    const child = spawn('bash', ['-c', `${prelude}\n${script}`], { ...options, stdio: 'ignore' })
    const [status] = await once(child, 'exit')
    if (status === 0) return
    try {
      process.kill(-child.pid!, 'SIGKILL')
    } catch {
      // The script has left no process behind.
    }
    const said = readFileSync(log, 'utf8').slice(-REPORTED_CHARS_MAX)
    throw new Error(status === null ? `${said}timed out` : said)
  }

  /** Takes the daemon of `n<number>` away while `work` runs. */
  async without(number: number, signal: NodeJS.Signals, work: () => Promise<unknown>): Promise<void> {
    const member = this.#members[number - 1]!
    if (signal === 'SIGSTOP') member.daemon.kill(signal)
    else await member.machine.kill(member.daemon, signal)
    try {
      await work()
    } finally {
      if (signal === 'SIGSTOP') member.daemon.kill('SIGCONT')
      else member.daemon = await member.machine.up()
      for (const machine of this.machines) await machine.untilAlive(this.machines.length)
    }
  }

  async end(): Promise<void> {
    await Promise.all(this.machines.map((machine) => machine.end()))
  }

  get #bin(): string {
    return join(this.machines[0]!.home, 'bin')
  }
}
