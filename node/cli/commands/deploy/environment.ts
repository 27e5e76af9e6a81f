// ssh gives a command a bare environment. A daemon that is restarted with that loses its PATH, its proxy and more.
import { shellWord } from '../../../../overlay/index.ts'

/** The variables that describe one process or login, choose the daemon, or that a shell refuses to set. */
const TRANSIENT =
  /^(_|HOME|(OLD)?PWD|SHLVL|SHELLOPTS|BASH\w*|E?UID|PPID|IFS|OPTIND|SSH_(CLIENT|CONNECTION|TTY)|XDG_(RUNTIME_DIR|SESSION_\w+)|NODE_CHANNEL_\w+|NOTIFY_SOCKET|WATCHDOG_\w+|INVOCATION_ID|JOURNAL_STREAM|ROOST_(TICKET|DATA|CONTEXT|DEV_DIR))$/
const PROXY_VARIABLES = 'http_proxy https_proxy no_proxy HTTP_PROXY HTTPS_PROXY NO_PROXY'

export interface DaemonEnvironment {
  readonly dataDir: string
  /** The running daemon's `/proc/PID/environ`, or the empty string. */
  readonly environ: string
  /** The contents of `launch.json`, or the empty string. */
  readonly launch: string
}

/** Returns shell commands that give the next daemon the variables of the last one. */
export function restoreEnvironment({ dataDir, environ, launch }: DaemonEnvironment): string {
  const entries = environ.split('\0').map((entry) => /^([^=]*)=(.*)$/s.exec(entry)?.slice(1) ?? [])
  const running: Record<string, string> = Object.fromEntries(entries.filter(({ length }) => length > 0))
  // A service gets its variables from its manager again, and the rest from the record.
  const variables = { ...(running['NOTIFY_SOCKET'] === undefined && running), ...recordedIn(launch) }
  const kept = Object.entries(variables).filter(([name]) => /^[a-z_]\w*$/i.test(name) && !TRANSIENT.test(name))
  if (kept.length === 0) return ''
  if (variables['XDG_DATA_HOME']) kept.push(['ROOST_DATA', dataDir])
  // A proxy of the ssh session must not take the place of the daemon's, or of its lack of one.
  return [`unset ${PROXY_VARIABLES}`, ...kept.map(([name, value]) => `export ${name}=${shellWord(value)}`)].join('\n')
}

function recordedIn(launch: string): Record<string, string> {
  try {
    const { env } = JSON.parse(launch) as { env: Record<string, string> }
    return Object.fromEntries(Object.entries(env).filter(([, value]) => typeof value === 'string'))
  } catch {
    // Release 0.1 has no record, and the daemon reports a damaged one when it starts.
    return {}
  }
}
