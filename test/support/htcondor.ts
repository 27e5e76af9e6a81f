import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { until } from './machine.ts'
import { findFreePort } from './ports.ts'
import {
  ask,
  ClusterDaemons,
  clusterDirectory,
  outputMatches,
  type JobPhase,
  type TestCluster,
} from './test-cluster.ts'

/** Where `.ci/run` unpacks HTCondor. */
const PREFIX = '/opt/roost-test-htcondor'
/** An ordinary account that every Debian system has. */
const USER = 'games'

/** Returns why HTCondor cannot run here, or undefined if it can. */
export function whyNoHtcondor(): string | undefined {
  return existsSync(join(PREFIX, 'installed')) ? undefined : `it is not installed; run .ci/install-htcondor ${PREFIX}`
}

/**
 * A personal HTCondor pool on loopback, with one partitionable slot of 8 cores and 8 GiB. Sets `CONDOR_CONFIG` and `PATH`
 * for this process and its children. HTCondor accepts no jobs from root, so a test process that runs as root becomes an
 * ordinary user for good.
 */
export class HtcondorPool implements TestCluster {
  readonly system = 'htcondor'
  readonly directory = clusterDirectory('htcondor')
  readonly #daemons = new ClusterDaemons()
  #port = 0
  #resetsCount = 0
  #isOpen = true
  #jobsCountMax: number | undefined

  async start(): Promise<void> {
    this.#port = await findFreePort()
    if (process.getuid!() === 0) {
      process.setgroups!([])
      process.setgid!(USER)
      process.setuid!(USER)
    }
    for (const name of ['log', 'spool', 'execute', 'lock']) mkdirSync(join(this.directory, name), { recursive: true })
    process.chdir('/')
    Object.assign(process.env, {
      CONDOR_CONFIG: join(this.directory, 'config'),
      HOME: this.directory,
      PATH: `${PREFIX}/commands:/usr/bin:/bin`,
    })
    this.#configure()
    this.#daemons.run('condor_collector', ['-f', '-p', String(this.#port)])
    await until(`HTCondor responds (logs: ${this.directory}/log)`, () => outputMatches(/^/, 'condor_status'))
    for (const name of ['condor_negotiator', 'condor_startd']) this.#daemons.run(name, ['-f'])
    await this.startController()
    await until('the slot is registered', () => outputMatches(/Unclaimed/, 'condor_status', '-af', 'State'))
  }

  async startController({ forgetful = false } = {}): Promise<void> {
    if (forgetful) {
      rmSync(join(this.directory, 'spool/job_queue.log'))
      this.#resetsCount++
      this.#configure()
    }
    this.#daemons.run('condor_schedd', ['-f'])
    await until('the schedd responds', () => outputMatches(/./, 'condor_q'))
  }

  /** Kills the schedd, because a shutdown would evict the running jobs. */
  async stopController(): Promise<void> {
    await this.#daemons.end('condor_schedd', 'SIGKILL')
  }

  /** Starts or kills the negotiator. Without it no job gets a slot, and running jobs continue. */
  open(isOpen: boolean): void {
    if (isOpen === this.#isOpen) return
    this.#isOpen = isOpen
    if (isOpen) this.#daemons.run('condor_negotiator', ['-f'])
    else void this.#daemons.end('condor_negotiator', 'SIGKILL')
  }

  /** Limits the jobs that a user may have, or lifts the limit. */
  async limitJobs(count?: number): Promise<void> {
    this.#jobsCountMax = count
    await this.stopController()
    await this.startController({ forgetful: true })
  }

  jobsOf(beginning: string): JobPhase[] {
    const phases: Readonly<Record<string, JobPhase>> = { 1: 'waits', 5: 'waits', 3: 'ended', 4: 'ended' }
    // A job that ends between the two commands is in both lists.
    const rows = ['condor_q', 'condor_history']
      .flatMap((program) => ask(program, '-af', 'JobBatchName', 'ClusterId', 'JobStatus').split('\n'))
      .filter((line) => line.startsWith(beginning))
      .map((line) => line.split(' '))
    return [...new Map(rows.map(([, id, status = '']) => [id, phases[status] ?? 'runs'])).values()]
  }

  clear(): void {
    outputMatches(/./, 'condor_rm', '-all')
  }

  async stop(): Promise<void> {
    this.clear()
    // QUIT is HTCondor's fast shutdown, in which each daemon ends its children.
    for (const name of ['startd', 'schedd', 'negotiator', 'collector'])
      await this.#daemons.end(`condor_${name}`, 'SIGQUIT')
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 })
  }

  #configure(): void {
    const settings = {
      ...SETTINGS,
      LOCAL_DIR: this.directory,
      MAX_JOBS_PER_OWNER: this.#jobsCountMax ?? 100_000,
      COLLECTOR_HOST: `127.0.0.1:${this.#port}`,
      // A schedd that has lost its queue would reuse job numbers.
      SCHEDD_CLUSTER_INITIAL_VALUE: 1 + 1_000 * this.#resetsCount,
    }
    const file = join(this.directory, 'config')
    writeFileSync(
      `${file}.new`,
      Object.entries(settings)
        .map(([name, value]) => `${name} = ${value}\n`)
        .join(''),
    )
    renameSync(`${file}.new`, file)
  }
}

function each(names: string, value: string | number | boolean): Record<string, string | number | boolean> {
  return Object.fromEntries(names.split(' ').map((name) => [name, value]))
}

const SETTINGS = {
  RELEASE_DIR: `${PREFIX}/usr`,
  LIBEXEC: `${PREFIX}/usr/libexec/condor`,
  LOG: '$(LOCAL_DIR)/log',
  SPOOL: '$(LOCAL_DIR)/spool',
  EXECUTE: '$(LOCAL_DIR)/execute',
  ...each('LOCK RUN LOCAL_DISK_LOCK_DIR SEC_PASSWORD_DIRECTORY SEC_TOKEN_SYSTEM_DIRECTORY', '$(LOCAL_DIR)/lock'),
  'SCHEDD.USE_PROCD': false,
  NUM_CPUS: 8,
  MEMORY: 8_192,
  // Accept only this user, on loopback.
  ...each('NETWORK_INTERFACE CONDOR_HOST', '127.0.0.1'),
  ...each('NETWORK_HOSTNAME UID_DOMAIN FILESYSTEM_DOMAIN', 'localhost'),
  ...each('BIND_ALL_INTERFACES ENABLE_IPV6 USE_SHARED_PORT', false),
  SEC_DEFAULT_AUTHENTICATION: 'REQUIRED',
  ...each('SEC_DEFAULT_AUTHENTICATION_METHODS SEC_CLIENT_AUTHENTICATION_METHODS SEC_READ_AUTHENTICATION_METHODS', 'FS'),
  ...each('ALLOW_WRITE ALLOW_DAEMON ALLOW_NEGOTIATOR ALLOW_ADMINISTRATOR', '$(USERNAME)@*, condor@*'),
  // The daemons have no master, and so no shared session.
  SEC_USE_FAMILY_SESSION: false,
  ALLOW_READ: '*',
  // Send no reports, and neither probe nor tune the machine.
  ...each('CONDOR_DEVELOPERS CONDOR_DEVELOPERS_COLLECTOR', 'NONE'),
  ...each('MAIL SENDMAIL', '/bin/true'),
  ...each(
    'LOCAL_CONFIG_FILE LOCAL_CONFIG_DIR BASE_CGROUP DOCKER JAVA SINGULARITY STARTD_DETECT_GPUS FILETRANSFER_PLUGINS',
    '',
  ),
  ...each('RUNBENCHMARKS ENABLE_URL_TRANSFERS ENABLE_KERNEL_TUNING', false),
  // React within seconds, and give each job a slot of its own size.
  ...each('NEGOTIATOR_INTERVAL NEGOTIATOR_MIN_INTERVAL NEGOTIATOR_CYCLE_DELAY SCHEDD_MIN_INTERVAL', 1),
  ...each('SCHEDD_INTERVAL UPDATE_INTERVAL POLLING_INTERVAL PERIODIC_EXPR_INTERVAL NEGOTIATOR_UPDATE_INTERVAL', 2),
  CLAIM_WORKLIFE: 0,
  CLAIM_PARTITIONABLE_LEFTOVERS: false,
  // The schedd and the negotiator would block for 20 s if each tried to authenticate to the other at the same time.
  SCHEDD_SEND_RESCHEDULE: false,
}
