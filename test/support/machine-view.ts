import { execFile, spawn, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect } from 'vitest'
import { ROOT } from '../../scripts/docs/pages.ts'

const SET_UP = `for dir in usr etc var; do
  mkdir -p layers/$dir layers/$dir.work
  mount -t overlay -o lowerdir=/$dir,upperdir=$PWD/layers/$dir,workdir=$PWD/layers/$dir.work none /$dir
done
mount -t tmpfs none /run
rm -rf /usr/bin/node /usr/bin/nodejs /usr/bin/npm /etc/roost /etc/dpkg/dpkg.cfg.d/* /var/lib/man-db/auto-update /var/lib/apt/lists/*
ip link set lo up
useradd --create-home --home-dir "$PWD/roost-user" roost-user
mkdir -m 1777 tmp
echo ready
cat`

const ENV = {
  PATH: '/usr/sbin:/usr/bin:/sbin:/bin',
  DEBIAN_FRONTEND: 'noninteractive',
  ROOST_SOFTWARE: 'sh',
  ROOST_SIGNS_DIR: '/dev/null',
  ROOST_NAT64: 'off',
}
const run = promisify(execFile)

/** A copy-on-write view of this machine for installing packages. It has its own network and processes, and no Node.js. */
export class MachineView {
  /** Where scripts run. */
  readonly directory: string = mkdtempSync(join(tmpdir(), 'roost-install-'))
  #holder: ChildProcess | undefined

  /** Builds the working tree's packages into the directory, and creates the view. */
  async start(): Promise<void> {
    const { directory } = this
    chmodSync(directory, 0o755)
    await run(process.execPath, ['scripts/package/main.ts', '--fast', '--out', directory], { cwd: ROOT })
    const flags = ['--mount', '--net', '--pid', '--mount-proc', '--kill-child']
    this.#holder = spawn('unshare', [...flags, 'sh', '-ec', `umask 022\n${SET_UP}`], {
      cwd: directory,
      env: ENV,
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    const [first] = await Promise.race([once(this.#holder.stdout!, 'data'), once(this.#holder, 'exit')])
    expect(String(first)).toBe('ready\n')
    expect(await this.shell('root', 'command -v node npm || true')).toBe('')
  }

  /** Runs a script in the view and returns its output. Rejects if any command fails. */
  async shell(user: 'root' | 'roost-user', script: string): Promise<string> {
    const { directory } = this
    const namespaces = `/proc/${this.#holder!.pid}/ns`
    const enter = [`--mount=${namespaces}/mnt`, `--net=${namespaces}/net`, `--pid=${namespaces}/pid_for_children`]
    const become = ['setpriv', '--reuid', user, '--regid', user, '--clear-groups']
    const env = { ...ENV, HOME: join(directory, user), TMPDIR: join(directory, 'tmp') }
    const text = `cd "$0"; sudo() { "$@"; }\n${script}`
    const { stdout } = await run('nsenter', [...enter, ...become, 'bash', '--norc', '-ec', text, directory], {
      env,
    }).catch((error) => Promise.reject(new Error(`${error.message}${error.stdout}`)))
    return stdout
  }

  async end(): Promise<void> {
    this.#holder?.stdin?.end()
    if (this.#holder?.exitCode === null) await once(this.#holder, 'exit')
    rmSync(this.directory, { recursive: true, force: true })
  }
}
