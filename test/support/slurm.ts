import { spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { accessSync, appendFileSync, constants, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { hostname, userInfo } from 'node:os'
import { join } from 'node:path'
import { withoutSlurmCommands } from '../../aem/slurm/index.ts'
import { until } from './machine.ts'
import {
  ask,
  ClusterDaemons,
  freePorts,
  whyUnavailable,
  clusterDirectory,
  outputMatches,
  type JobPhase,
  type TestCluster,
} from './test-cluster.ts'

/** Returns why Slurm cannot run here, or undefined if it can. The Debian packages are `slurm-wlm` and `munge`. */
export const whyNoSlurm = (): string | undefined => whyUnavailable(['munged', 'slurmctld', 'slurmd', 'sbatch'])

/** The cgroup v1 memory hierarchy, which lets Slurm enforce memory limits without systemd. */
const MEMORY_GROUPS = '/sys/fs/cgroup/memory'
export const ENFORCES_MEMORY = isWritable(MEMORY_GROUPS)

/** Slurm names its cgroups after its hosts, so the clusters of concurrent test files need different host names. */
export const HOSTS = [1, 2].map((number) => `p${process.pid}n${number}`)

const PHASES: Readonly<Record<string, JobPhase>> = { PENDING: 'waits', RUNNING: 'runs', COMPLETING: 'runs' }

/**
 * A local Slurm cluster with its own directory, ports and key. It has two hosts that each advertise four CPUs. The
 * partition `main` has both hosts, and `short` has the first. Sets `SLURM_CONF` for this process and its children.
 */
export class SlurmCluster implements TestCluster {
  readonly system = 'slurm'
  readonly directory = clusterDirectory('slurm')
  /** Whether each host has two stand-in GPUs of type `a100_40gb`. Set it before `start`. */
  hasGpus = false
  /** Whether sacct works, which needs the packages of slurmdbd and MariaDB. Set it before `start`. */
  hasAccounting = false
  /** More lines for slurm.conf. Set it before `start`. */
  settings = ''
  readonly #daemons = new ClusterDaemons()

  async start(): Promise<void> {
    // In a shell with roost's own commands, the clean-up would cancel the developer's jobs.
    process.env['PATH'] = withoutSlurmCommands(process.env['PATH'] ?? '')
    await this.#configure()
    process.env['SLURM_CONF'] = this.#file('slurm.conf')
    const munge = ['key-file=key', 'socket=munge', 'pid-file=munged.pid', 'log-file=munged.log', 'seed-file=seed']
    const options = munge.map((option) => `--${option.replace('=', `=${this.directory}/`)}`)
    this.#daemons.run('munged', ['--force', '--foreground', '--num-threads=1', ...options])
    if (this.hasAccounting) await this.#startAccounting()
    await this.startController()
    for (const node of HOSTS) this.#daemons.run(node, ['-D', '-N', node], 'slurmd')
    await until(`Slurm is up (logs: ${this.directory})`, () =>
      outputMatches(/^idle 2$/m, 'sinfo', '--noheader', '--partition=main', '--format=%T %D'),
    )
  }

  async startController({ forgetful = false } = {}): Promise<void> {
    this.#daemons.run('slurmctld', forgetful ? ['-D', '-c'] : ['-D'])
  }

  async stopController(): Promise<void> {
    await this.#daemons.end('slurmctld')
  }

  open(isOpen: boolean): void {
    ask('scontrol', 'update', 'PartitionName=main', `State=${isOpen ? 'UP' : 'DOWN'}`)
  }

  jobsOf(beginning: string): JobPhase[] {
    const rows = ask('squeue', '--noheader', '--array', '--states=all', '--format=%j %T').split('\n')
    return rows.filter((row) => row.startsWith(beginning)).map((row) => PHASES[row.split(' ')[1]!] ?? 'ended')
  }

  clear(): void {
    outputMatches(/./, 'scancel', '--me')
  }

  async stop(): Promise<void> {
    this.clear()
    await until('Slurm has no jobs left or is down', () => !outputMatches(/./, 'squeue', '--noheader'))
    for (const name of [...HOSTS, 'slurmctld', 'munged']) await this.#daemons.end(name)
    for (const name of ['slurmdbd', 'mariadbd']) await this.#daemons.end(name, 'SIGKILL')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
    for (const group of HOSTS.map((host) => join(MEMORY_GROUPS, `slurm_${host}`)))
      await until(`cgroup ${group} is empty`, () => !existsSync(group) || isRemoved(group))
  }

  async #configure(): Promise<void> {
    mkdirSync(this.#file('state'), { recursive: true })
    writeFileSync(this.#file('key'), randomBytes(64), { mode: 0o400 })
    const host = hostname().split('.')[0]
    const [controllerPort, ...ports] = await freePorts(3)
    const gres = this.hasGpus ? ' Gres=gpu:a100_40gb:2' : ''
    if (this.hasGpus) writeFileSync(this.#file('gres.conf'), 'Name=gpu Type=a100_40gb File=/dev/zero,/dev/full\n')
    const nodes = ports.map(
      (port, index) =>
        `NodeName=${HOSTS[index]} NodeHostname=${host} NodeAddr=127.0.0.1 Port=${port} CPUs=4 RealMemory=1000${gres}`,
    )
    const settings = `
ClusterName=test
FirstJobId=50001
SlurmctldHost=${host}(127.0.0.1)
SlurmctldPort=${controllerPort}
SlurmUser=${userInfo().username}
AuthType=auth/munge
AuthInfo=socket=${this.#file('munge')}
StateSaveLocation=${this.#file('state')}
SlurmctldPidFile=${this.#file('slurmctld.pid')}
SlurmctldLogFile=${this.#file('slurmctld.log')}
SlurmdSpoolDir=${this.#file('spool-%n')}
SlurmdPidFile=${this.#file('slurmd-%n.pid')}
SlurmdLogFile=${this.#file('slurmd-%n.log')}
SlurmdParameters=config_overrides
ProctrackType=proctrack/linuxproc
TaskPlugin=task/${ENFORCES_MEMORY ? 'cgroup' : 'none'}
SelectType=select/cons_tres
SelectTypeParameters=CR_Core_Memory
DefMemPerCPU=10
SchedulerParameters=batch_sched_delay=0,sched_interval=1,bf_interval=1
MessageTimeout=3
KillWait=1
ReturnToService=2
PropagateResourceLimits=NONE
MpiDefault=none
GresTypes=gpu
${nodes.join('\n')}
PartitionName=main Nodes=${HOSTS.join(',')} Default=YES
PartitionName=short Nodes=${HOSTS[0]} MaxTime=10
${this.settings}
`
    writeFileSync(this.#file('slurm.conf'), settings)
    if (ENFORCES_MEMORY) writeFileSync(this.#file('cgroup.conf'), 'CgroupPlugin=cgroup/v1\nConstrainRAMSpace=yes\n')
  }

  async #startAccounting(): Promise<void> {
    const [databasePort, port] = await freePorts(2)
    const [data, socket] = [this.#file('database'), this.#file('database.sock')]
    ask(
      'mariadb-install-db',
      '--no-defaults',
      `--datadir=${data}`,
      '--skip-test-db',
      '--skip-name-resolve',
      '--innodb-log-file-size=8M',
    )
    this.#daemons.run('mariadbd', [
      ...[
        '--no-defaults',
        '--user=root',
        '--skip-grant-tables',
        '--innodb-log-file-size=8M',
        '--innodb-flush-log-at-trx-commit=0',
      ],
      ...[
        `--datadir=${data}`,
        `--socket=${socket}`,
        '--bind-address=127.0.0.1',
        `--port=${databasePort}`,
        `--secure-file-priv=${data}`,
      ],
    ])
    await until('MariaDB is up', () => existsSync(socket))
    const settings = `
AuthInfo=socket=${this.#file('munge')}
DbdHost=localhost
DbdPort=${port}
LogFile=${this.#file('slurmdbd.log')}
PidFile=${this.#file('slurmdbd.pid')}
StorageType=accounting_storage/mysql
StorageHost=127.0.0.1
StoragePort=${databasePort}
`
    writeFileSync(this.#file('slurmdbd.conf'), settings, { mode: 0o600 })
    const storage = { Type: 'accounting_storage/slurmdbd', Host: '127.0.0.1', Port: port, Pass: this.#file('munge') }
    for (const [name, value] of Object.entries(storage))
      appendFileSync(this.#file('slurm.conf'), `AccountingStorage${name}=${value}\n`)
    this.#daemons.run('slurmdbd', ['-D'])
    await until(`slurmdbd is up (logs: ${this.directory})`, () =>
      outputMatches(/Cluster/, 'sacctmgr', 'list', 'cluster'),
    )
  }

  #file(name: string): string {
    return join(this.directory, name)
  }
}

/** Removes a cgroup tree depth-first. Returns false if it still contains processes. */
function isRemoved(group: string): boolean {
  return spawnSync('find', [group, '-type', 'd', '-delete']).status === 0
}

function isWritable(path: string): boolean {
  try {
    accessSync(path, constants.W_OK)
    return true
  } catch {
    return false
  }
}
