import { execFile, execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { CARDS, nvidiaSmi } from '../support/gpus.ts'
import type { Outcome } from '../support/machine.ts'
import { TestInternet } from '../support/namespaces.ts'
import { OwnersGrid, type Owner } from '../support/owners.ts'
import { PYTHON } from '../support/python.ts'

/** Catches a hang before the test's own limit does, so that the failure shows Python's output. */
const HANG_MS = 280_000

/**
 * Two members' nodes, and a third member's laptop behind NAT. The nodes isolate the laptop's jobs, which therefore see
 * neither its files nor the SDK. The network has no route to the outside.
 */
export class PythonGrid {
  readonly #internet = new TestInternet()
  readonly owners = new OwnersGrid()
  readonly sitePackages = join(this.owners.installed, 'site-packages')

  async start(): Promise<{ alice: Owner; carol: Owner; laptop: Owner }> {
    const node = { settings: { ROOST_LISTEN: '0.0.0.0' }, config: 'plugins: { aem: { cores: 6 } }' }
    const alice = await this.owners.user('alice', { ...node, ...this.#internet.publicHost() })
    alice.write('bin/nvidia-smi', nvidiaSmi({ [CARDS]: '0, GPU-0, NVIDIA A10, 24576' }), 0o755)
    alice.env['PATH'] += `:${alice.home}/bin`
    await this.owners.start(alice)
    await alice.json('fs', 'mk', 'suite', '--copies', '1')
    await alice.json('vo', 'queue', 'create', 'short', '--default-time', '10m', '--max-time', '1h')
    const carol = await this.owners.add('carol', { ...node, ...this.#internet.publicHost() })
    const laptop = await this.owners.user('bob', this.#internet.hiddenHost({ isSymmetric: true }))
    await laptop.json('join', '--client', (await alice.json('invite')).ticket)
    await laptop.json('fs', 'mk', 'home')

    const wheel = (await laptop.run('sdk', 'python')).stdout.trim()
    const offline = ['--no-index', '--no-deps', '--disable-pip-version-check', '--root-user-action=ignore']
    execFileSync(PYTHON, ['-m', 'pip', 'install', ...offline, '--target', this.sitePackages, wheel])
    // Lets the system's Python be a client too.
    const copy = 'import cloudpickle, shutil, sys; shutil.copytree(*cloudpickle.__path__, sys.argv[1])'
    execFileSync(PYTHON, ['-c', copy, join(this.sitePackages, 'cloudpickle')])
    return { alice, carol, laptop }
  }

  /** Runs a program with the installed SDK, in a directory below the user's home. */
  run(user: Owner, directory: string, command: readonly string[], onOutput = (): void => {}): Promise<Outcome> {
    const [program = '', ...args] = [...user.asUser, ...command]
    const env = { ...user.env, PYTHONPATH: this.sitePackages, TMPDIR: user.home, PYTEST_DISABLE_PLUGIN_AUTOLOAD: '1' }
    return new Promise((resolve) => {
      const child = execFile(
        program,
        args,
        { cwd: join(user.home, directory), env, timeout: HANG_MS },
        (_, stdout, stderr) => resolve({ status: child.exitCode, stdout, stderr }),
      )
      child.stdout?.once('data', onOutput)
    })
  }

  async end(): Promise<void> {
    await this.owners.end()
    this.#internet.end()
  }
}
