import { countText } from '../../protocol/index.ts'
import type { Draft, Origin } from '../draft.ts'
import type { ReadOptions } from '../job-text.ts'

/** The variables that a batch script takes from its submitter. */
export interface ExportRequest {
  /** Everything except credentials and variables that describe the submitter's machine or session. */
  readonly all: boolean
  readonly names: readonly string[]
  readonly values: Readonly<Record<string, string>>
}

/** The part of a signed submission that inherited variables may fill. The rest travels like secrets, outside it. */
const INHERITED_CHARS_MAX = 8 * 1024
const NAMES_SHOWN_MAX = 20

const anyOf = (patterns: string): RegExp => new RegExp(`^(${patterns.trim().split(/\s+/).join('|')})$`, 'i')

const SESSION_NAMES = anyOf(`
  _.* HOME USER USERNAME LOGNAME SHELL SHLVL PWD OLDPWD HOST HOSTNAME HOSTTYPE MAIL TMP TEMP TMPDIR ENV BASH_.* SHELLOPTS
  BASHOPTS IFS PS[0-4] PROMPT.* HIST(SIZE|FILE.*|CONTROL|IGNORE|TIMEFORMAT) LANG LANGUAGE LC_.* TERM TERM_.* TERMINFO TERMCAP COLORTERM
  COLUMNS LINES LS_COLORS LSCOLORS LESS(OPEN|CLOSE)? TMUX.* STY WINDOWID DISPLAY XAUTHORITY XMODIFIERS SESSION_MANAGER DESKTOP_.*
  (SSH|GPG|XDG|DBUS|WAYLAND|GNOME|KDE|GTK|GDM|QT|VTE|VSCODE|ITERM|KITTY|XPC|WSL|SUDO|SYSTEMD|NPM|COREPACK)_.* KRB5CCNAME MOTD_SHOWN
  INVOCATION_ID JOURNAL_STREAM (HTTPS?|FTP|ALL|NO)_PROXY LD_PRELOAD .*_VISIBLE_DEVICES LMOD_.* MODULE(PATH.*|SHOME|S_.*)
  .*(SSL_CERT_(FILE|DIR)|CA_BUNDLE|CA_CERTS|CAINFO) LOADEDMODULES (ROOST|SLURMD?|SBATCH|PBS|SGE|LSB|PMIX?)_.*`)
/** The session's variables whose names scripts also use for their own parameters, and that a node does not set. */
const PARAMETER_NAMES = /^(USERNAME|HOST|MAIL|TE?MP|ENV|PROMPT.*|LANG|LANGUAGE|COLUMNS|LINES|[A-Z]?[a-z]+)$/
/** Variables that locate the submitter's software. They would hide that of a container or a built environment. */
const SOFTWARE_NAMES = anyOf(
  'PATH LD_LIBRARY_PATH PYTHONPATH PYTHONHOME VIRTUAL_ENV.* (CONDA|MAMBA)_.* (JAVA|CUDA)_HOME',
)
const SECRET_NAMES =
  /SECRET|PASSW|PASSPHRASE|CREDENTIAL|PRIVATE|COOKIE|WEBHOOK|CONNECTION_STRING|(TOKEN|KEY|PASS)\d*(_|$)|(^|_)(KEYS|PWD?|PAT|PIN|AUTH|AUTHORIZATION|BEARER|CREDS?|DSN|JWT|SESSION)(_|$)/i
/** The names among those that usually hold a label. A key or a session token is longer than `LABEL` allows. */
const LABEL_NAMES = anyOf(
  'SESSION(_(NAME|LABEL|NUM|NUMBER|DATE))? (SORT|GROUP|JOIN|MERGE|INDEX|PARTITION|PRIMARY)_KEYS?',
)
const LABEL = /^[\w.,-]{1,15}$/
/** Values that are no credential under any name. */
const SWITCH = /^(\d{0,2}|true|false|yes|no|on|off)$/i
const SECRET_VALUES = [
  /:\/\/[^\s/]+@|-----BEGIN |\b(password|pwd|secret|token|key|sig)"?[=:]|\bBearer /i,
  /^(gh[opsu]_|github_pat_|glpat-|hf_|sk[-_]|xox.-|AKIA|eyJ)[\w.-]{12}/,
  /^(?=.*\d)(?=.*[A-Za-z])[A-Za-z\d+]{32,}=*$/,
]

/**
 * Adds the submitter's variables to a job, and notes which are sent. A variable that looks like a credential is sent
 * only if the request names it or `code` reads it, and then as a secret. Call it once the job's own `env` and `secrets`
 * are set, which it keeps. A rerun gets the original job's values, and throws `USAGE` if it lacks one of its secrets.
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
  const { secrets = [] } = original
  const missing = secrets.find(
    (name) => isInherited(name) && env[name] === undefined && (request.all || request.names.includes(name)),
  )
  if (missing !== undefined)
    throw draft.fault(origin, `the original job got ${missing} as a secret, and it is not set now`, {
      code: 'USAGE',
      hint: `export it again, or add \`--env ${missing}=\` to run without it`,
    })
  const kept = new Map(Object.entries(original.env).filter(([name]) => isInherited(name)))
  addVariables(draft, request, { ...invocation, env: { ...env, ...Object.fromEntries(kept) } }, origin, code)
  const exported = variablesOf((field) => draft.get([field])).filter(isInherited)
  const changed = exported.filter((name) => kept.has(name) && env[name] !== undefined && env[name] !== kept.get(name))
  // A batch script has its PATH in its command.
  const added = exported.filter((name) => !kept.has(name) && !secrets.includes(name) && name !== 'PATH')
  if (changed.length > 0)
    draft.note(origin, `using the original job's ${namesText(changed)}, not this shell's; --env NAME=VALUE overrides`)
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
  const { env, overrides = {}, args = [] } = invocation
  const secrets = new Set([draft.get(['secrets']), overrides['secrets']].flat())
  const named = new Map([
    ...request.names.map((name) => [name, env?.[name]] as const),
    ...Object.entries(request.values),
  ])
  for (const [name, value] of named) {
    if (draft.get(['env', name]) !== undefined) continue
    if (value === undefined && env) draft.note(origin, `${name} is not set, so it is not exported`)
    else if (value === undefined) draft.append(['secrets'], name, origin)
    else if (env && (secrets.has(name) || looksSecret(name, value))) draft.addSecret(name, value, origin)
    else draft.set(['env', name], value, origin)
  }
  if (!request.all) return
  const hasOwnSoftware = ['container', 'env-from'].some((field) => draft.has(field) || field in overrides)
  const lines = [code.replaceAll(/^[ \t]*#.*/gm, ''), ...args].join('\n')
  const isOfSession = (name: string): boolean =>
    SESSION_NAMES.test(name) && !(PARAMETER_NAMES.test(name) && readsVariable(lines, name))
  const inherited = Object.entries(env ?? {})
    .flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]))
    .filter(
      ({ name }) => /^[A-Za-z]\w*$/.test(name) && !isOfSession(name) && !(hasOwnSoftware && SOFTWARE_NAMES.test(name)),
    )
    .filter(({ name }) => !named.has(name) && !secrets.has(name) && draft.get(['env', name]) === undefined)
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
  const {
    sent = [],
    used = [],
    withheld = [],
  } = Object.groupBy(inherited, ({ name, value }) =>
    !looksSecret(name, value) ? 'sent' : readsVariable(lines, name) ? 'used' : 'withheld',
  )
  for (const { name, value } of used) draft.addSecret(name, value, origin)
  let charsLeft = INHERITED_CHARS_MAX
  for (const { name, value } of sent) {
    const chars = name.length + value.length
    if (chars > charsLeft && name !== 'PATH') draft.addSecret(name, value, origin)
    else {
      draft.setDefault(['env', name], value)
      charsLeft -= chars
    }
  }
  const nameOf = ({ name }: { readonly name: string }): string => name
  if (sent.length > 0) draft.inform(`exporting ${countText(sent.length, 'variable')}: ${namesText(sent.map(nameOf))}`)
  if (used.length > 0) draft.inform(`sending as secrets, because the script reads them: ${namesText(used.map(nameOf))}`)
  if (withheld.length > 0)
    draft.inform(`not exporting possible credentials: ${namesText(withheld.map(nameOf))}; send one with --secret NAME`)
}

/** Recognises `$NAME`, `${NAME`, `((NAME`, and look-ups such as `environ["NAME"]`, `$ENV{NAME}` or `printenv NAME`. */
function readsVariable(code: string, name: string): boolean {
  const before = /\$(\{[#!]?)?|\(\([^)\n]{0,200}\b|(env|ENV|Env)(iron|IRON)?(\.get|\.fetch)?[.([{"'\\]{1,4}|printenv +/
  return code.includes(name) && new RegExp(`(${before.source})${name}\\b`).test(code)
}

function looksSecret(name: string, value: string): boolean {
  const isHarmless = SWITCH.test(value) || (LABEL_NAMES.test(name) && LABEL.test(value))
  return (SECRET_NAMES.test(name) && !isHarmless) || SECRET_VALUES.some((pattern) => pattern.test(value))
}

function namesText(variables: readonly string[]): string {
  const shown = variables.slice(0, NAMES_SHOWN_MAX)
  return shown.join(', ') + (variables.length > shown.length ? ` and ${variables.length - shown.length} more` : '')
}
