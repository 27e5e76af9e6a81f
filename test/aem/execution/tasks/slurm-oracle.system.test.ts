import { execFile } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Machine, until, type Outcome } from '../../../support/machine.ts'
import { TestInternet, whyNoNamespaces } from '../../../support/namespaces.ts'
import { SlurmCluster, whyNoSlurm } from '../../../support/slurm.ts'
import { whyUnavailable } from '../../../support/test-cluster.ts'

const SCRIPTS = join(import.meta.dirname, 'scripts')
const LMOD = '/usr/share/lmod/lmod/libexec/lmod'
const missing = whyNoNamespaces() ?? whyNoSlurm() ?? whyUnavailable(['mpirun', 'mpicc', 'gcc'])

describe.skipIf(missing || !existsSync(LMOD))('batch scripts on two hosts', () => {
  const machines: Machine[] = []
  let internet: TestInternet
  let slurm: SlurmCluster

  beforeAll(async () => {
    internet = new TestInternet()
    slurm = new SlurmCluster()
    await slurm.start()
    for (const name of ['plain', 'equipped']) {
      const machine = new Machine({ ROOST_NAME: name, ROOST_LISTEN: '0.0.0.0' }, internet.publicHost().through)
      const ticket = (await machines[0]?.json('invite'))?.ticket
      machines.push(machine)
      machine.configure('plugins: { aem: { cores: 2, users: false } }')
      if (ticket) {
        machine.env['MODULEPATH'] = join(machine.home, 'modules')
        mkdirSync(join(machine.home, 'modules/tool'), { recursive: true })
        writeFileSync(
          join(machine.home, 'modules/tool/1.2.lua'),
          'setenv("TOOL", "1.2")\nprepend_path("PATH", "/usr/bin")\n',
        )
      }
      await machine.up(...(ticket ? ['--join', ticket] : []))
    }
    for (const machine of machines)
      await until('the hosts have met', async () => (await machine.ask('/status')).nodes.alive === 2)
  })

  afterAll(async () => {
    await Promise.all(machines.map((machine) => machine.end()))
    internet.end()
    await slurm.stop()
  })

  /** Submits a script from a fresh copy of the scripts, and returns its output file as stdout. */
  async function submit(name: string, options: readonly string[] = [], machine = machines[0]!): Promise<Outcome> {
    const cwd = join(machine.home, name + options.length)
    cpSync(SCRIPTS, cwd, { recursive: true })
    const outcome = await machine.runWith({ cwd }, 'submit', '--wait', ...options, `${name}.sh`)
    return { ...outcome, stdout: readFileSync(join(cwd, `${name}.out`), 'utf8') }
  }

  test('srun gives the same variables, output, files and exit codes as in Slurm', async () => {
    const cwd = join(slurm.directory, 'job')
    cpSync(SCRIPTS, cwd, { recursive: true })
    const [{ status, stdout }, expected] = await Promise.all([
      submit('steps'),
      new Promise((resolve) => void execFile('sbatch', ['--wait', 'steps.sh'], { cwd }).on('exit', resolve)),
    ])
    expect(stdout).toBe(readFileSync(join(cwd, 'steps.out'), 'utf8').replaceAll(/^srun: (Warning|Job|Step).*\n/gm, ''))
    expect([status, expected]).toEqual([7, 7])
  })

  // Isolation hides the first unit's sandbox from the second, as on separate machines.
  test('a program that the script compiles runs as one MPI world, or fails with advice', async () => {
    const world = (name: string): string[] =>
      [0, 1, 2, 3].map((rank) => `./${name}-${rank}:rank ${rank} of 4, sum 6, unit ${rank >> 1}`)
    const { stdout } = await submit('mpi', ['--isolate', '--network'])
    const alone = './alone-0:rank 0 of 1, sum 0, unit 0'
    expect(stdout.trim().split('\n')).toEqual(['srun --mpi=pmix', alone, ...world('mpirun'), ...world('srun')])
  })

  test('a script goes to the node that has its modules, unless they are ignored', async () => {
    expect(await submit('modules')).toMatchObject({ status: 0, stdout: '0: 1.2\n1: 1.2\nunloaded\n' })
    expect(await submit('modules', ['--ignore-modules'])).toMatchObject({
      status: 0,
      stdout: '0: none\n1: none\nunloaded\n',
    })
    expect((await machines[0]!.run('run', '--module=tool', '--', 'printenv', 'TOOL')).stdout).toBe('1.2\n')
    writeFileSync(join(machines[0]!.home, 'absent.yaml'), 'run: "true"\nmodules: [tool/9]')
    expect((await machines[0]!.run('submit', 'absent.yaml')).stderr).toMatch(/tool\/9[^]*--ignore-modules/)
  })

  test('a login shell keeps srun and module', async () => {
    expect(await submit('login')).toMatchObject({ status: 0, stdout: expect.stringMatching(/1\.2\n1\.2\nnested\n$/) })
  })

  test("on a Slurm back end, tasks start on one host with roost's srun and on several with Slurm's", async () => {
    const gateway = new Machine({ SLURM_CONF: process.env['SLURM_CONF']! })
    machines.push(gateway)
    gateway.configure('plugins: { aem: { batch: { system: slurm, partition: main } } }')
    await gateway.up()
    const command = 'srun printenv SLURM_CLUSTER_NAME | uniq -c'
    expect((await gateway.run('run', '--tasks=2', command)).stdout.trim()).toBe('2 roost')
    expect((await gateway.run('run', '--tasks=6', command)).stdout.trim()).toBe('6 test')
  })
})
