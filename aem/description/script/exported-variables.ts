import { countText } from '../../protocol/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'

/** The variables that a batch script takes from its submitter. */
export interface ExportRequest {
  /** Everything except the variables that describe the submitter's machine or session. */
  readonly all: boolean
  readonly names: readonly string[]
  readonly values: Readonly<Record<string, string>>
}

/** Keeps the description within the size of a signed submission. A longer value travels as a secret, outside it. */
const PLAIN_CHARS_MAX = 1_024
const NAMES_SHOWN_MAX = 20

const anyOf = (patterns: string): RegExp => new RegExp(`^(${patterns.trim().split(/\s+/).join('|')})$`)

/**
 * Variables that describe the submitter's machine or session, and those of roost and other schedulers. A name that a
 * script may also use for a parameter, such as HOST, TEMP or PROMPT, does not belong here.
 */
const SESSION_NAMES = anyOf(`
  _ __.* _(CE|CONDA|OLD_VIRTUAL|LMFILES)_.* _ModuleTable.* _[a-z].* HOME USER LOGNAME SHELL SHLVL PWD OLDPWD HOSTNAME HOSTTYPE
  TMPDIR BASH_ENV SHELLOPTS BASHOPTS IFS PS[0-4] PROMPT_COMMAND HIST(SIZE|FILE|FILESIZE|CONTROL|IGNORE|TIMEFORMAT) TERM
  TERM_(PROGRAM.*|SESSION_ID) TERMINFO TERMCAP COLORTERM LS_COLORS LSCOLORS LESS(OPEN|CLOSE)? TMUX(_PANE)? STY WINDOWID DISPLAY
  XAUTHORITY XMODIFIERS SESSION_MANAGER DESKTOP_(SESSION|STARTUP_ID) SSH_(AUTH_SOCK|AGENT_PID|ASKPASS|CLIENT|CONNECTION|TTY)
  GPG_(TTY|AGENT_INFO) SUDO_(USER|UID|GID|COMMAND|HOME) (XDG|DBUS|WAYLAND|GNOME|KDE|GTK|VTE|VSCODE|ITERM|KITTY|XPC|WSL|SYSTEMD)_.*
  GDMSESSION QT_(ACCESSIBILITY|IM_MODULE) npm_.* KRB5CCNAME MOTD_SHOWN INVOCATION_ID JOURNAL_STREAM (HTTPS?|FTP|ALL|NO)_PROXY
  (https?|ftp|all|no)_proxy (CUDA|NVIDIA|HIP|ROCR)_VISIBLE_DEVICES LMOD_.* MODULE(PATH.*|SHOME|S_CMD|S_RUN_.*) LOADEDMODULES
  .*(SSL_CERT_(FILE|DIR)|CA_BUNDLE|CA_CERTS|CAINFO) (ROOST|SLURMD?|SBATCH|PBS|SGE|LSB|PMI|PMIX(?!_MCA))_.*`)
/** Matches the assignment of a locale that the submitter's machine has and a node may lack. */
const INSTALLED_LOCALE = /^(LANG|LC_\w+)=[a-z]{2,3}_[A-Z]{2}[.@]/
/** Variables that locate the submitter's software. They would hide that of a container or a built environment. */
const SOFTWARE_NAMES = anyOf(`
  PATH LD_LIBRARY_PATH LD_PRELOAD PYTHONPATH PYTHONHOME VIRTUAL_ENV(_PROMPT)? (JAVA|CUDA)_HOME
  (CONDA|MAMBA)_(EXE|PYTHON_EXE|PREFIX(_\\d+)?|ROOT_PREFIX|DEFAULT_ENV|PROMPT_MODIFIER|SHLVL)`)
/** Functions that a site's profile exports, and that a node has in its own form. */
const SITE_FUNCTIONS = anyOf('module ml which scl spack conda mamba micromamba')
/** Settings that hold no credential. Only these and `SOFTWARE_NAMES` appear in a job's description. */
const HARMLESS_NAMES = anyOf('TZ LANG LC_(ALL|COLLATE|CTYPE|NUMERIC|TIME) [A-Z]+_NUM_THREADS SRUN_.* SLURM_.*')

/**
 * Adds the submitter's variables to a job, and notes which are sent. No name or value tells a credential from a
 * parameter, so all travel as secrets, apart from a few harmless ones and those whose values `code`, the job file,
 * spells out. Call it once the job's own `env` and `secrets` are set, which it keeps. A rerun gets the original job's
 * values, and throws `USAGE` if it lacks one.
 */
export function exportVariables(
  draft: Draft,
  request: ExportRequest,
  invocation: ReadOptions,
  origin: Origin,
  code = '',
): void {
  const { env, original, overrides = {} } = invocation
  if (!env || !original) return addVariables(draft, request, invocation, origin, code)
  const given = new Set([...variablesOf((field) => draft.get([field])), ...variablesOf((field) => overrides[field])])
  const isInherited = (name: string): boolean => !given.has(name) && !Object.hasOwn(request.values, name)
  const { secrets = [], exported: remembered } = original
  const kept = new Map(Object.entries({ ...remembered, ...original.env }).filter(([name]) => isInherited(name)))
  const reread = secrets.filter(
    (name) => isInherited(name) && !kept.has(name) && (request.all || request.names.includes(name)),
  )
  const missing = reread.find((name) => env[name] === undefined)
  if (missing !== undefined)
    throw draft.fault(origin, `the original job got ${missing} as a secret, and it is not set now`, {
      code: 'USAGE',
      hint: `export it again, or add \`--env ${missing}=\` to run without it`,
    })
  addVariables(draft, request, { ...invocation, env: { ...env, ...Object.fromEntries(kept) } }, origin, code)
  const exported = variablesOf((field) => draft.get([field])).filter(isInherited)
  const changed = exported.filter((name) => kept.has(name) && env[name] !== undefined && env[name] !== kept.get(name))
  // A batch script has its PATH in its command.
  const added = exported.filter((name) => !kept.has(name) && !secrets.includes(name) && name !== 'PATH')
  if (changed.length > 0)
    draft.note(origin, `using the original job's ${namesText(changed)}, not this shell's; --env NAME=VALUE overrides`)
  if (reread.length > 0) draft.note(origin, `using this shell's ${namesText(reread)}; the original values are unknown`)
  if (added.length > 0) draft.note(origin, `also exporting ${namesText(added)}, which the original job did not have`)
}

/** Lists the names in a job's `env` and `secrets`. */
function variablesOf(fieldOf: (field: string) => unknown): string[] {
  return [...Object.keys(fieldOf('env') ?? {}), ...[fieldOf('secrets') ?? []].flat().map(String)]
}

function addVariables(
  draft: Draft,
  request: ExportRequest,
  invocation: ReadOptions,
  origin: Origin,
  code: string,
): void {
  const { env, overrides = {} } = invocation
  const secrets = new Set([draft.get(['secrets']), overrides['secrets']].flat())
  const isGiven = (name: string): boolean => secrets.has(name) || draft.get(['env', name]) !== undefined
  const add = (name: string, value: string): void => {
    const isHarmless = SOFTWARE_NAMES.test(name) || HARMLESS_NAMES.test(name)
    if (name === 'PATH' || (isHarmless && value.length <= PLAIN_CHARS_MAX)) draft.setDefault(['env', name], value)
    else draft.addSecret(name, value, origin)
  }
  for (const [name, value] of Object.entries(request.values)) {
    if (draft.get(['env', name]) !== undefined) continue
    const isSpelledOut = code.includes(`${name}=`) && code.includes(value) && !secrets.has(name)
    if (!env || isSpelledOut) draft.set(['env', name], value, origin)
    else add(name, value)
  }
  for (const name of request.names.filter((one) => !isGiven(one) && !Object.hasOwn(request.values, one))) {
    const value = env?.[name]
    if (value !== undefined) add(name, value)
    else if (env) draft.note(origin, `${name} is not set, so it is not exported`)
    else draft.append(['secrets'], name, origin)
  }
  if (!request.all) return
  refuseFunctions(draft, Object.keys(env ?? {}), origin, code)
  const hasOwnSoftware = ['container', 'env-from'].some((field) => draft.has(field) || field in overrides)
  const isOfMachine = (name: string, value: string): boolean =>
    SESSION_NAMES.test(name) ||
    INSTALLED_LOCALE.test(`${name}=${value}`) ||
    (hasOwnSoftware && SOFTWARE_NAMES.test(name))
  const inherited = Object.entries(env ?? {})
    .flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]))
    .filter(({ name, value }) => /^[A-Za-z_]\w*$/.test(name) && !isOfMachine(name, value))
    .filter(({ name }) => !isGiven(name) && !request.names.includes(name) && !Object.hasOwn(request.values, name))
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  for (const { name, value } of inherited) add(name, value)
  const names = inherited.map(({ name }) => name)
  if (names.length > 0) draft.inform(`exporting ${countText(names.length, 'variable')}: ${namesText(names)}`)
}

/** Throws if a script calls a function that it would inherit through `export -f`, since functions are not sent. */
function refuseFunctions(draft: Draft, variables: readonly string[], origin: Origin, code: string): void {
  const words = new Set(code.replaceAll(/^\s*#.*$/gm, '').split(/[\s;&|()`]+/))
  for (const variable of variables) {
    const name = /^BASH_FUNC_([\w.-]+)%%$/.exec(variable)?.[1]
    if (name === undefined || SITE_FUNCTIONS.test(name) || !words.has(name)) continue
    if (code.includes(`${name}()`) || code.includes(`${name} ()`) || code.includes(`function ${name}`)) continue
    throw draft.fault(origin, `the script uses your shell's function ${name}, which the job would not have`, {
      code: 'USAGE',
      hint: `define it in the script; if the script gets it elsewhere, run \`export -fn ${name}\` first`,
    })
  }
}

function namesText(variables: readonly string[]): string {
  const shown = variables.slice(0, NAMES_SHOWN_MAX)
  return shown.join(', ') + (variables.length > shown.length ? ` and ${variables.length - shown.length} more` : '')
}
