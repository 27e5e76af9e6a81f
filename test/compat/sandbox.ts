import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** Where the sandbox shows its directory. Recorded data contains this path, so it must never change. */
export const TOP = '/var/opt'
export const NO_SANDBOX = `needs user namespaces, ip and ${TOP}`
/** Catches a script that hangs. */
const SCRIPT_MS_MAX = 600_000

const NAMESPACES = ['--user', '--mount', '--net', '--uts']
const UNSHARE = [...NAMESPACES, '--map-user=1000', '--map-group=1000', '--keep-caps', '--pid', '--mount-proc']
const SET_UP = `mount --bind . ${TOP}
mount --bind run/passwd /etc/passwd
mount --bind run/group /etc/group
for hidden in /etc/roost /sys/fs/cgroup /var/tmp; do [ ! -d $hidden ] || mount -t tmpfs none $hidden; done
hostname lab
ip link set lo up`

const run = promisify(execFile)

export function canSandbox(): boolean {
  return spawnSync('unshare', [...UNSHARE, '--fork', 'sh', '-c', `test -d ${TOP} && ip link set lo up`]).status === 0
}

/**
 * A host named `lab` with one ordinary user, its own loopback and its own processes. Paths, ports and process ids in
 * recorded data mean the same in every sandbox, and nothing on the real host.
 */
export class Sandbox implements AsyncDisposable {
  /** The real path of `TOP`. Everything but `run/` is recorded. */
  readonly directory: string = mkdtempSync(join(tmpdir(), 'roost-sandbox-'))
  readonly env: NodeJS.ProcessEnv = {
    PATH: `${TOP}/run/bin:/usr/bin:/bin`,
    TMPDIR: `${TOP}/run/tmp`,
    TZ: 'UTC',
    LC_ALL: 'C',
    DBUS_SYSTEM_BUS_ADDRESS: '',
    ROOST_SHARED_DIR: `${TOP}/run/tmp`,
    ROOST_SIGNS_DIR: '/dev/null',
    ROOST_NAT64: 'off',
    ROOST_DEDICATED: 'true',
  }
  #holder: ChildProcess | undefined

  /** Creates the namespaces. `setUp` is a script that may add mounts. */
  async start(setUp = ''): Promise<void> {
    for (const name of ['run/bin', 'run/tmp']) mkdirSync(join(this.directory, name), { recursive: true })
    this.write('run/passwd', `root:x:0:0::/:/bin/sh\nuser:x:1000:1000::${TOP}:/bin/sh\n`)
    this.write('run/group', 'root:x:0:\nuser:x:1000:\n')
    const script = `${SET_UP}\n${setUp}\necho ready\ncat`
    this.#holder = spawn('unshare', [...UNSHARE, '--kill-child', 'sh', '-ec', script], {
      cwd: this.directory,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const [first] = await Promise.race([once(this.#holder.stdout!, 'data'), once(this.#holder, 'exit')])
    if (String(first) !== 'ready\n') throw new Error('the sandbox did not start')
  }

  /** Makes `roost` run a script. Running daemons are not affected. */
  install(node: string, entry: string): void {
    this.write('run/bin/roost', `#!/bin/sh\nexec '${node}' '${entry}' "$@"\n`)
  }

  write(path: string, content: string): void {
    writeFileSync(join(this.directory, path), content, { mode: 0o755 })
  }

  /** Runs a bash script that can use the functions of `prelude.sh`, and returns its output. Rejects if a command fails. */
  async shell(script: string): Promise<string> {
    const { pid } = this.#holder!
    const enter = [`--target=${pid}`, ...NAMESPACES, `--pid=/proc/${pid}/ns/pid_for_children`, '--preserve-credentials']
    const command = ['bash', '--norc', '-c', `. "$0"\n${script}`, join(import.meta.dirname, 'prelude.sh')]
    const running = run('nsenter', [...enter, ...command], { env: this.env, timeout: SCRIPT_MS_MAX })
    running.child.stdin!.end()
    try {
      return (await running).stdout
    } catch (error) {
      const { stdout, stderr } = error as { stdout: string; stderr: string }
      throw new Error(`a script failed:\n${stdout}${stderr}`, { cause: error })
    }
  }

  /** Kills every process, as a power failure would. */
  async stop(): Promise<void> {
    this.#holder?.stdin!.end()
    if (this.#holder?.exitCode === null) await once(this.#holder, 'exit')
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
    rmSync(this.directory, { recursive: true, force: true })
  }
}
