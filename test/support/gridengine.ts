import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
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

/**
 * Returns why Grid Engine cannot run here, or undefined if it can. The Debian packages are `gridengine-master`,
 * `gridengine-exec` and `gridengine-client`.
 */
export const whyNoGridEngine = (): string | undefined => whyUnavailable(['sge_qmaster', 'sge_execd', 'qsub'])

/** Debian's locations for the Grid Engine programs and the templates for a new cell. */
const PROGRAMS = '/usr/lib/gridengine'
const TEMPLATES = '/usr/share/gridengine'

/** The only host. Grid Engine identifies hosts by reverse lookup of their addresses. */
const HOST = 'localhost'

/**
 * A local single-host Grid Engine cell with its own directory and ports. The queues `all.q` and `short` have eight
 * slots each, and `short` limits jobs to 1 s. Sets `SGE_ROOT` and related variables for this process and its children.
 */
export class GridEngineCluster implements TestCluster {
  readonly system = 'gridengine'
  readonly directory = clusterDirectory('gridengine')
  readonly #daemons = new ClusterDaemons()
  #startsCount = 0

  async start(): Promise<void> {
    const [masterPort, hostPort] = await freePorts(2)
    Object.assign(process.env, {
      SGE_ROOT: this.directory,
      SGE_CELL: 'test',
      SGE_QMASTER_PORT: String(masterPort),
      SGE_EXECD_PORT: String(hostPort),
      // Bypass Debian's wrappers, which run a slow architecture check on every call.
      PATH: `${PROGRAMS}:${process.env['PATH']}`,
      // Daemons stay in the foreground.
      SGE_ND: '1',
    })
    this.#makeCell()
    await this.startController()
    await until('the execution host is registered', () => outputMatches(/localhost/, 'qconf', '-sel'))
    this.#configure()
    await until('the queue is open', () => outputMatches(/all\.q +BIP +0\/0\/8 *$/m, 'qhost', '-q'))
  }

  /** Starts the master. Also restarts the execution daemon, which would otherwise take 30 s to reconnect. */
  async startController({ forgetful = false } = {}): Promise<void> {
    const jobs = this.#file('master/jobs')
    if (forgetful) rmSync(jobs, { recursive: true })
    mkdirSync(jobs, { recursive: true })
    // The master would lose its job counter, and the execution host rejects reused job numbers.
    writeFileSync(this.#file('master/jobseqnum'), `${1_000 * ++this.#startsCount}\n`)
    await this.#daemons.end('sge_execd')
    this.#daemons.run('sge_qmaster', [])
    await until(`Grid Engine responds (logs: ${this.directory}/master)`, () => outputMatches(/./, 'qconf', '-sh'))
    this.#daemons.run('sge_execd', [])
  }

  /** Kills the master, because a graceful shutdown takes 8 s. */
  async stopController(): Promise<void> {
    await this.#daemons.end('sge_qmaster', 'SIGKILL')
  }

  open(isOpen: boolean): void {
    ask('qmod', isOpen ? '-e' : '-d', 'all.q')
  }

  /** Limits the jobs that a user may have, or lifts the limit. */
  limitJobs(count = 0): void {
    this.clear()
    // qconf takes the file's name for that of the configuration.
    const current = ask('qconf', '-sconf').replace(/^#.*\n/, '')
    writeFileSync(this.#file('global'), settingsOf(current, { max_u_jobs: String(count) }))
    ask('qconf', '-Mconf', this.#file('global'))
  }

  jobsOf(beginning: string): JobPhase[] {
    const rows = ask('qstat', '-s', 'prsz', '-g', 'd', '-xml').split('<job_list ').slice(1)
    const phases = { pending: 'waits', running: 'runs', zombie: 'ended' } as const
    return rows
      .filter((row) => row.includes(`<JB_name>${beginning}`))
      .map((row) => phases[/^state="(\w+)"/.exec(row)![1] as keyof typeof phases])
  }

  clear(): void {
    outputMatches(/./, 'qdel', '-u', '*')
  }

  async stop(): Promise<void> {
    this.clear()
    await until('Grid Engine has no jobs left or is down', () => !outputMatches(/./, 'qstat', '-u', '*'))
    for (const name of ['sge_execd', 'sge_qmaster']) await this.#daemons.end(name, 'SIGKILL')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }

  /** Creates the files that the master needs in order to start. */
  #makeCell(): void {
    for (const directory of ['test/common', 'master/job_scripts', 'host'])
      mkdirSync(this.#file(directory), { recursive: true })
    symlinkSync(join(TEMPLATES, 'util'), this.#file('util'))
    // Alias the machine's other names, which may include a fully qualified one.
    const names = [hostname(), execFileSync(join(PROGRAMS, 'gethostname'), ['-name'], { encoding: 'utf8' }).trim()]
    writeFileSync(this.#file('test/common/host_aliases'), `${HOST} ${names.join(' ')}\n`)
    const spool = `${this.#file('test/common')};${this.#file('master')}`
    const bootstrap = `
admin_user none
default_domain none
ignore_fqdn false
spooling_method classic
spooling_lib libspoolc
spooling_params ${spool}
binary_path ${PROGRAMS}
qmaster_spool_dir ${this.#file('master')}
security_mode none
listener_threads 2
worker_threads 2
scheduler_threads 1
`
    writeFileSync(this.#file('test/common/bootstrap'), bootstrap.trimStart())
    const configuration = settingsOf(readFileSync(join(TEMPLATES, 'default-configuration'), 'utf8'), {
      execd_spool_dir: this.#file('host'),
      min_uid: '0',
      min_gid: '0',
      reporting_params:
        'accounting=true reporting=false flush_time=00:00:01 accounting_flush_time=00:00:00 joblog=false',
    })
    writeFileSync(this.#file('configuration'), configuration)
    const make = (program: string, ...words: string[]): Buffer => execFileSync(join(PROGRAMS, program), words)
    make('spoolinit', 'classic', 'libspoolc', spool, 'init')
    make('spooldefaults', 'configuration', this.#file('configuration'))
    make('spooldefaults', 'complexes', join(TEMPLATES, 'util/resources/centry'))
    make('spooldefaults', 'usersets', join(TEMPLATES, 'util/resources/usersets'))
    make('spooldefaults', 'managers', 'root')
  }

  #configure(): void {
    const schedule = { schedule_interval: '0:0:1', flush_submit_sec: '1', flush_finish_sec: '1' }
    this.#applySettings('-Msconf', settingsOf(ask('qconf', '-ssconf'), { ...schedule, job_load_adjustments: 'none' }))
    ask('qconf', '-as', HOST)
    for (const [name, rule] of [
      ['smp', '$pe_slots'],
      ['mpi', '$fill_up'],
    ] as const)
      this.#applySettings('-Ap', settingsOf(PARALLEL_ENVIRONMENT, { pe_name: name, allocation_rule: rule }))
    const queue = { hostlist: HOST, slots: '8', pe_list: 'smp mpi', load_thresholds: 'NONE' }
    const template = ask('qconf', '-sq')
    this.#applySettings('-Aq', settingsOf(template, { qname: 'all.q', ...queue }))
    this.#applySettings('-Aq', settingsOf(template, { qname: 'short', ...queue, h_rt: '0:0:1' }))
  }

  #applySettings(option: string, settings: string): void {
    writeFileSync(this.#file('settings'), settings)
    ask('qconf', option, this.#file('settings'))
  }

  #file(name: string): string {
    return join(this.directory, name)
  }
}

const PARALLEL_ENVIRONMENT = `
pe_name -
slots 999
user_lists NONE
xuser_lists NONE
start_proc_args NONE
stop_proc_args NONE
allocation_rule -
control_slaves FALSE
job_is_first_task TRUE
urgency_slots min
accounting_summary FALSE
qsort_args NONE
`.trimStart()

/** Replaces values in a configuration that consists of `name value` lines. */
function settingsOf(lines: string, changes: Readonly<Record<string, string>>): string {
  return lines.replace(/^(\w+)\s.*$/gm, (line, name: string) => (name in changes ? `${name} ${changes[name]}` : line))
}
