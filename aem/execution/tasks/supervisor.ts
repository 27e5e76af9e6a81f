import { chmodSync, chownSync, existsSync, lstatSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { RoostError } from '../../../overlay/index.ts'
import { taskCountOf, tasksPerNode, type UnitOrder } from '../../protocol/index.ts'
import { argumentsOf } from '../command-line.ts'
import { visibleFolderOf } from '../environment.ts'
import { HOME_NAME } from '../unit-directory.ts'
import { REPORT_LEFTOVERS } from '../leftovers.ts'
import { coresPerUnit, unitHostsOf, type CoresOf, type HostOf } from '../peers.ts'
import { SCRIPTS } from '../scripts/index.ts'
import type { ShimOptions } from '../shim/index.ts'
import { quoted } from '../system/index.ts'
import type { UnitDirectory } from '../unit-directory.ts'
import type { Unit } from '../unit.ts'
import { mpiDefaults, mpiNetwork } from './mpi-variables.ts'
import { moduleSystemSetup } from './module-catalog.ts'
import { exportsOf, type Variables } from './shell-text.ts'
import { allocationVariables, jobVariables } from './slurm-variables.ts'
import { spoolPathsOf } from './spool-paths.ts'

/**
 * Wraps the command of a job that has `tasks`, `modules`, `grace` or `signal` in a supervisor, and installs `srun` and
 * the other tools next to the peer files. They are shell scripts, because an isolated unit, a container or a batch host
 * cannot see roost's installation.
 */

type Launch = Pick<ShimOptions, 'run' | 'timeMs' | 'graceMs'>

interface SupervisorOptions {
  readonly hostOf?: HostOf | undefined
  readonly coresOf?: CoresOf | undefined
  /** Set in a batch system. `slurm` leaves the tasks to the cluster's own srun. */
  readonly batch?: 'one-host' | 'slurm'
}

/** How long the other units may outlast the first one's time limit, since it may have started later. */
const START_SKEW_MS = 30 * 60_000
/** The signals that the supervisor survives and that srun passes on. */
const SIGNALS = 'HUP INT QUIT ABRT USR1 USR2 ALRM TERM URG XCPU'
/** In both lists, the others are links to the first, which `children` must therefore not replace. */
const UNAVAILABLE = 'salloc sacctmgr sattach sbatch sbcast scancel sgather sinfo squeue strigger'.split(' ')
/** Scripts often end with one of these reports, whose failure would fail a job that has done its work. */
const SKIPPED = 'seff sacct sprio sreport sshare sstat'.split(' ')
/** Creates empty profiles in a unit's private home directory, because scripts source them under `set -e`. */
const CREATE_PROFILES = `[ ! "$HOME" -ef "$TMPDIR/${HOME_NAME}" ] ||
  for _name in .bashrc .bash_profile .profile; do true >>"$HOME/$_name"; done`
const SESSION_PROGRAM = 'session'
/** How long the other ranks have after one has exited with 85, in a job without `checkpoint.within`. */
const LINGER_MS = 5_000

/** Returns the changes to a unit's launch. Call it after the peer files are written. */
export function supervise(unit: Unit, launch: Launch, options: SupervisorOptions): Partial<Launch> {
  const { order, directory } = unit
  const { tasks, modules, signal, graceMs = launch.graceMs } = order
  if (!directory || !(tasks || modules || signal || order.graceMs !== undefined)) return {}
  const shell = shellOf(unit)
  if (shell === undefined) {
    if (!tasks && !modules && !signal) return { graceMs }
    throw new RoostError('UNIT_FAILED', '`tasks`, `modules` and `signal` need /bin/sh, which the image does not have')
  }
  const tools = new Tools(unit, directory, shell, options)
  const isHolder = tasks !== undefined && order.index > 0
  // Only their names are used: roost's defaults give way to a secret as to any other variable.
  const withSecrets = { ...order, env: { ...unit.secrets?.variables, ...order.env } }
  const setup = [
    ...(tasks || modules ? moduleSetup(order, tools) : []),
    ...(tasks ? taskSetup(withSecrets, directory, tools, options) : []),
  ]
  if (setup.length > 0) tools.writeProgram(SESSION_PROGRAM, [...setup, 'exec "$@"'])
  const supervisor = tools.writeProgram('supervisor', [
    '_is_supervisor=1',
    ...setup,
    warningSettings(order),
    SCRIPTS[isHolder ? 'tasks/hold.sh' : 'tasks/supervise.sh'],
  ])
  if (isHolder) return { run: [supervisor], graceMs, timeMs: shimLimitMs(order, graceMs) }
  const prefix = tasks || modules ? '. "$ROOST_TOOLS/module.sh"; ' : ''
  return {
    run: [supervisor, ...argumentsOf(typeof launch.run === 'string' ? prefix + launch.run : launch.run)],
    graceMs,
  }
}

/** Passes the changed time limit in a running unit's order on to its shim and its supervisor. */
export function applyTimeLimit(order: UnitOrder, directory: UnitDirectory, defaultGraceMs: number): void {
  directory.setTimeLimit(shimLimitMs(order, order.graceMs ?? defaultGraceMs))
  if (!order.signal) return
  const path = join(directory.peers.directory, 'warn-after')
  writeFileSync(path, `${warnAfterS(order)}\n`)
  chmodSync(path, 0o644)
}

function shimLimitMs({ limits: { timeMs }, tasks, index }: UnitOrder, graceMs: number): number | undefined {
  return timeMs && tasks && index > 0 ? timeMs + graceMs + START_SKEW_MS : timeMs
}

/** Gives a command of `roost exec` or `roost ssh` the tools, variables and modules of the unit's own command. */
export function withTools({ peers }: UnitDirectory, command: readonly string[]): readonly string[] {
  const program = join(peers.directory, SESSION_PROGRAM)
  return existsSync(program) ? [program, ...command] : command
}

/** Restricts commands to the start of the unit, so that sessions do not repeat them. */
function atStart(...commands: string[]): string {
  return ['if [ "$_is_supervisor" ]; then', ...commands, 'fi'].join('\n')
}

/**
 * Returns the shell for the tools. Only bash passes exported functions on, and with `-p` it neither imports them nor
 * reads BASH_ENV.
 */
function shellOf({ confinement }: Unit): string | undefined {
  const root = confinement?.image?.root ?? ''
  const has = (path: string): boolean => lstatSync(root + path, { throwIfNoEntry: false }) !== undefined
  if (has('/bin/bash')) return '/bin/bash -p'
  return has('/bin/sh') ? '/bin/sh' : undefined
}

/** The directory of a unit's tools, which is read-only in isolation. */
class Tools {
  readonly path: string
  readonly #shell: string

  constructor(
    { order, confinement, secrets }: Unit,
    directory: UnitDirectory,
    shell: string,
    { batch }: SupervisorOptions,
  ) {
    this.path = directory.peers.directory
    this.#shell = shell
    const spool = spoolPathsOf(directory, confinement)
    mkdirSync(spool.outside, { mode: 0o700 })
    if (confinement?.user) chownSync(spool.outside, confinement.user.uid, confinement.user.gid)
    for (const path of [this.path, join(this.path, 'bin'), join(this.path, 'slurm')]) {
      mkdirSync(path, { recursive: true })
      chmodSync(path, 0o755)
    }
    const settings = {
      tools: this.path,
      spool: spool.inside,
      shell,
      signals: SIGNALS,
      polls: batch ?? '',
      kills_background: order.hasFormerDefaults ? 'kill' : (order.background ?? ''),
      secrets: Object.keys(secrets?.variables ?? {}).join(' '),
    }
    this.write('library.sh', [
      ...Object.entries(settings).map(([name, value]) => `_${name}=${quoted(value)}`),
      REPORT_LEFTOVERS,
      SCRIPTS['tasks/spool.sh'] + SCRIPTS['tasks/step.sh'] + SCRIPTS['tasks/mpi.sh'],
    ])
  }

  write(name: string, lines: readonly string[]): string {
    const path = join(this.path, name)
    writeFileSync(path, `${lines.join('\n')}\n`)
    chmodSync(path, 0o755)
    return path
  }

  writeProgram(name: string, lines: readonly string[], aliases: readonly string[] = []): string {
    const path = this.write(name, [`#!${this.#shell}`, `. ${quoted(join(this.path, 'library.sh'))}`, ...lines])
    for (const alias of aliases) symlinkSync(path, join(path, '..', alias))
    return path
  }
}

function moduleSetup({ modules }: UnitOrder, tools: Tools): string[] {
  tools.write('module.sh', [SCRIPTS['tasks/module.sh']])
  const otherShell = 'module: this shell has no module function; use bash, or run: . "$ROOST_TOOLS/module.sh"'
  tools.writeProgram(
    'bin/module',
    ['[ "$ROOST_MODULES" = ignore ] && exit', `echo ${quoted(otherShell)} >&2`, 'exit 1'],
    ['ml'],
  )
  const loaded = modules?.mode === 'load' ? modules.names : []
  return [
    'export ROOST_TOOLS="$_tools"',
    modules?.mode === 'ignore' ? 'export ROOST_MODULES=ignore' : moduleSystemSetup(),
    'export BASH_ENV="$_tools/module.sh"',
    '. "$BASH_ENV"',
    ...(loaded.length > 0 ? [`module load ${loaded.map(quoted).join(' ')} || exit`] : []),
  ]
}

function taskSetup(order: UnitOrder, directory: UnitDirectory, tools: Tools, options: SupervisorOptions): string[] {
  const { tasks = {}, count, env, limits } = order
  const defaults = (variables: Variables, quote?: (text: string) => string): string =>
    exportsOf(Object.fromEntries(Object.entries(variables).filter(([name]) => !Object.hasOwn(env, name))), quote)
  const common = [
    defaults({ ...jobVariables(order), SLURM_SUBMIT_DIR: visibleFolderOf(order, directory) }),
    `export ROOST_TASKS=${taskCountOf(tasks, count)} ROOST_TASKFILE="$_spool/task-hosts" ROOST_TMPDIR="$TMPDIR"`,
    // Slurm itself does not set this, but many sites do.
    'export SLURM_TMPDIR="${SLURM_TMPDIR:-$TMPDIR}"',
    atStart(CREATE_PROFILES),
  ]
  if (options.batch === 'slurm') return [...common, atStart('srun printenv SLURMD_NODENAME | sort >"$ROOST_TASKFILE"')]
  installSlurmTools(tools, count)
  if (order.checkpoint && count > 1) {
    const linger = `_linger_ms=${order.checkpoint.withinMs ?? LINGER_MS}`
    tools.writeProgram('bin/roost-rank', [linger, SCRIPTS['tasks/rank.sh']], ['../slurm/roost-rank', '../saved-rank'])
    common.push(defaults({ OMPI_MCA_orte_fork_agent: 'roost-rank' }))
  }
  // The names are safe in double quotes. In a batch system, only the unit knows its host.
  const names = count > 1 ? nodeNamesOf(unitHostsOf(order, options.hostOf)) : ['${_host%%.*}']
  const taskHosts = tasksPerNode(tasks, count).map((tasksCount, index) => ` "${names[index]}"`.repeat(tasksCount))
  const computed = {
    SLURM_JOB_NODELIST: names.join(','),
    SLURM_NODELIST: names.join(','),
    SLURMD_NODENAME: names[order.index],
    SLURM_TOPOLOGY_ADDR: names[order.index],
    SLURM_SUBMIT_HOST: '$_host',
    SLURM_JOB_UID: '$(id -u)',
    SLURM_JOB_GID: '$(id -g)',
    SLURM_JOB_USER: '${USER:-$(id -un 2>/dev/null)}',
    SLURM_JOB_START_TIME: '$_now',
    SLURM_JOB_END_TIME: limits.timeMs && `$((_now + ${Math.ceil(limits.timeMs / 1_000)}))`,
    SLURM_TASK_PID: '$$',
  }
  return [
    ...common,
    '_host=$(uname -n) _now=$(date +%s)',
    atStart('echo "$_now" >"$_spool/start-time"'),
    '[ -s "$_spool/start-time" ] && read -r _now <"$_spool/start-time"',
    defaults({
      ...allocationVariables(order, coresPerUnit(order, options.coresOf)),
      ...mpiDefaults(names),
      ...mpiNetwork(names, order),
    }),
    defaults(computed, (text) => `"${text}"`),
    // A real Slurm command that is called by its path must not act on another job with the same number.
    'export SLURM_CONF=/dev/null',
    'keep_secrets',
    atStart(`printf '%s\\n'${taskHosts.join('')} >"$ROOST_TASKFILE"`, 'print_call >"$_spool/environment"'),
  ]
}

function installSlurmTools(tools: Tools, nodesCount: number): void {
  tools.writeProgram('exec-task', [SCRIPTS['tasks/exec-task.sh']])
  tools.writeProgram('bin/srun', [SCRIPTS['tasks/srun.sh']], ['../slurm/srun'])
  // `requeue` stops the job, but its caller must still see it succeed.
  tools.writeProgram(
    'bin/scontrol',
    [`[ "$1" != requeue ] || trap '' TERM`, 'ask scontrol "$@"'],
    ['../slurm/scontrol'],
  )
  const [first, ...others] = UNAVAILABLE
  const refusal =
    'not available inside a roost job; a job that is submitted with --children COUNT has sbatch, squeue and scancel'
  tools.writeProgram(`bin/${first}`, [`echo "\${0##*/}: ${refusal}" >&2`, 'exit 1'], others)
  const [report, ...reports] = SKIPPED
  tools.writeProgram(
    `bin/${report}`,
    ['echo "${0##*/}: skipped inside a roost job; for its usage, run: roost show $ROOST_JOB" >&2'],
    reports,
  )
  if (nodesCount > 1) tools.writeProgram('bin/mpirun', ['run_launcher "${0##*/}" "$@"'], ['mpiexec'])
}

/** Returns the run time at which the warning signal is due, or 0 if it never is. */
function warnAfterS({ signal, limits }: UnitOrder): number {
  if (signal === undefined || limits.timeMs === undefined) return 0
  // Give the command time to install its handler, even if the signal is due at the start.
  return Math.max(2, Math.floor((limits.timeMs - signal.beforeMs) / 1_000))
}

function warningSettings(order: UnitOrder): string {
  const { signal, tasks } = order
  if (signal === undefined) return '_warn_signal='
  const to = signal.to === 'tasks' && !tasks ? 'group' : signal.to
  return `_warn_signal=${quoted(signal.name)} _warn_after=${warnAfterS(order)} _warn_to=${to}`
}

/**
 * Names the nodes of a job by their addresses, because the machines of a grid share no name service. Names must differ,
 * so nodes that are all on one machine get successive loopback addresses. Any other node without an address of its own
 * is called `node-INDEX`, which only srun understands.
 */
export function nodeNamesOf(addresses: readonly (string | undefined)[]): string[] {
  if (addresses.every((address) => address !== undefined && address === addresses[0]))
    return addresses.map((_, index) => `127.0.${Math.floor(index / 254)}.${(index % 254) + 1}`)
  return addresses.map((address = '', index) =>
    /^[\w.:-]+$/.test(address) && addresses.indexOf(address) === index ? address : `node-${index}`,
  )
}
