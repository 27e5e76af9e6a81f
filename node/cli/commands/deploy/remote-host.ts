// The steps of `roost deploy` on one machine. Each version has its own directory, so an upgrade changes no file under a
// running daemon or job, even on machines that share a home. Scripts go to ssh's standard input, which keeps the ticket
// off every command line and works with any login shell.
import { runProgram } from '../../../../lib/common/index.ts'
import type { AvailabilityReport } from '../../../api/index.ts'
import type { Host } from './hosts.ts'
import type { Tarball } from './tarballs.ts'

const STEP_MS = 10 * 60_000
/** Allows for eight uploads that share 1 Mbit/s. */
const UPLOAD_MS = 3_600_000
const SSH_FAILED = 255
const SSH_OPTIONS = [
  'BatchMode=yes',
  'ConnectTimeout=30',
  'ServerAliveInterval=15',
  'RemoteCommand=none',
  'ClearAllForwardings=yes',
]
/** Separates a script's output from whatever the login shell prints. */
const MARK = '--- roost deploy'
const VERSIONS = '"$HOME/.local/lib/roost-versions"'
/** `record` lists the version that this machine runs, and the one before it, which its jobs may still use. */
const PRELUDE = `set -e; versions=${VERSIONS}; record="$versions/.used-by-$(uname -n)"; echo '${MARK}'; echo '${MARK}' >&2`

export interface HostState {
  readonly platform: string
  /** The id of the tarball that was last deployed here, `other` if another roost is running, or else empty. */
  readonly current: string
  readonly installed: readonly string[]
}

export interface StartedHost {
  readonly id: string
  readonly name: string
  /** Absent if the host runs a release before 0.4. */
  readonly availability?: AvailabilityReport | undefined
  readonly warnings: readonly string[]
}

export interface SshOptions {
  readonly configFile: string | undefined
  readonly signal: AbortSignal
}

export class RemoteHost {
  readonly #host: Host
  readonly #options: SshOptions

  constructor(host: Host, options: SshOptions) {
    this.#host = host
    this.#options = options
  }

  async inspect(): Promise<HostState> {
    const text = await this.#runScript(`uname -sm
      if [ -s "$record" ]; then head -n 1 "$record"
      elif PATH="$PATH:$HOME/.local/bin" roost status >/dev/null; then echo other
      else echo; fi
      ls "$versions" || true`)
    const [platform = '', current = '', ...installed] = text.split('\n')
    return { platform, current, installed }
  }

  /** Unpacks a tarball. It becomes visible only if it is complete and runs here. */
  async install({ id, bytes }: Tarball): Promise<void> {
    const steps = [
      `set -e; mkdir -p ${VERSIONS}; cd ${VERSIONS}; new=$(mktemp -d .new-XXXXXX); trap "rm -rf $new" EXIT`,
      'tar -xzf - --no-same-owner --strip-components=1 -C $new; chmod 755 $new',
      '[ -e $new/roost ] || ln -s lib/roost/roost $new/roost; $new/roost --version',
      `mv -T $new ${id} || [ -d ${id} ]`,
    ]
    await this.#ssh(`sh -c '${steps.join('; ')}'`, bytes, UPLOAD_MS)
  }

  /** Joins with an installed version, or applies the host's settings again. Restarts a daemon of another version. */
  async start(
    { id }: Tarball,
    { ticket, fingerprint }: { readonly ticket: string; readonly fingerprint: string },
  ): Promise<StartedHost> {
    const { labels, joinArgs } = this.#host
    const text = await this.#runScript(`
      roost="$versions/${id}/roost"; last=$(head -n 1 "$record" 2>/dev/null || true)
      if [ "$(id -u)" != 0 ] && "$roost" --json service status 2>/dev/null | grep -q '"scope": "system"'; then
        echo 'a system service runs roost here; upgrade its package as root' >&2; exit 1
      fi
      if [ "$last" != ${id} ] && "$roost" --json status 2>/dev/null | grep -qF -e ${quote(fingerprint)}; then
        "$roost" --json down >/dev/null; "$roost" --json up --detach >/dev/null
      fi
      ROOST_TICKET=${quote(ticket)} "$roost" --json join ${joinArgs.map(quote).join(' ')}
      ${labels.length > 0 ? `"$roost" node label ${labels.map(quote).join(' ')} >/dev/null` : ''}
      echo '${MARK}'
      notes=$("$roost" service install 2>&1 >/dev/null) && echo "$notes" ||
        echo "the daemon will not start after a reboot: \${notes#roost: }" | head -n 1
      mkdir -p "$HOME/.local/bin"; ln -sfn "$roost" "$HOME/.local/bin/roost"
      [ "$last" = ${id} ] || printf '%s\\n' ${id} "$last" >"$record"
      for old in $(find "$versions" -mindepth 1 -maxdepth 1 -name '[0-9a-f]*' -ctime +7 -printf '%f\\n'); do
        grep -qx "$old" "$versions"/.used-by-* || rm -rf "$versions/$old"
      done`)
    const [json = '', serviceNotes = ''] = text.split(MARK)
    const joined = JSON.parse(json) as Omit<StartedHost, 'warnings'> & Partial<StartedHost>
    const { id: nodeId, name, availability, warnings = [] } = joined
    return { id: nodeId, name, availability, warnings: [...warnings, summarise(serviceNotes)].filter(Boolean) }
  }

  async #runScript(script: string): Promise<string> {
    return afterMark(await this.#ssh('sh -s', `{ ${PRELUDE}\n${script}\n} </dev/null\n`, STEP_MS))
  }

  async #ssh(command: string, input: string | Uint8Array, timeoutMs: number): Promise<string> {
    const { configFile, signal } = this.#options
    const { destination } = this.#host
    const options = ['-T', ...(configFile ? ['-F', configFile] : []), ...SSH_OPTIONS.map((option) => `-o${option}`)]
    const args = [...options, '--', destination, command]
    const { failure, status, stdout, stderr } = await runProgram('ssh', args, { input, timeoutMs, signal })
    if (!failure) return stdout
    const reason = (status !== undefined && summarise(afterMark(stderr))) || `ssh ${failure}`
    throw new Error(
      status === SSH_FAILED ? `${reason}; \`ssh ${destination} true\` must work without a prompt` : reason,
    )
  }
}

function afterMark(text: string): string {
  const start = text.indexOf(`${MARK}\n`)
  return start === -1 ? text : text.slice(start + MARK.length + 1)
}

/** Turns the end of a program's stderr, or roost's JSON error, into one line. */
function summarise(stderr: string): string {
  const lines = stderr.trim().split(/\s*\n/)
  try {
    const { message, hint } = JSON.parse(lines.at(-1) ?? '') as { message: string; hint: string }
    return `${message}; ${hint}`
  } catch {
    return lines.slice(-3).join('; ')
  }
}

function quote(word: string): string {
  return `'${word.replaceAll("'", `'\\''`)}'`
}
