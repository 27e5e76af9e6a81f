// The steps of `roost deploy` and `roost upgrade` on one machine. Each version has its own directory, so an upgrade
// changes no file under a running daemon or job, even on machines that share a home. Scripts go to the shell's standard
// input, which keeps the ticket off every command line and works with any login shell.
import { resolve } from 'node:path'
import { shellWord } from '../../../../overlay/index.ts'
import type { AvailabilityReport, NodeReport, Status } from '../../../api/index.ts'
import { restoreEnvironment } from './environment.ts'
import type { Host } from './hosts.ts'
import { afterMark, MARK, summarise, type Shell } from './shells.ts'
import type { Tarball } from './tarballs.ts'

const STEP_MS = 10 * 60_000
/** Allows for eight uploads that share 1 Mbit/s. */
const UPLOAD_MS = 3_600_000
const NO_SERVICE = 'no service: '

export type Which = 'new' | 'previous'

export interface HostState {
  readonly platform: string
  /** The id of the tarball that was last deployed here, or the empty string. */
  readonly current: string
  readonly installed: readonly string[]
}

/** What it takes to restart a host's daemon with another version, and to go back. */
export interface VersionSwitch {
  /** The id of the version to deploy. */
  readonly version: string
  readonly hasService: boolean
  /** The `roost` script of the version that ran last, as a shell word, if that is known. */
  readonly previous: string | undefined
  /** Shell commands that restore the daemon's variables. */
  readonly environment: string
}

/** What a host has before it is changed. */
export interface HostDaemon extends VersionSwitch {
  readonly isRunning: boolean
  /** The running daemon's node. */
  readonly id: string | undefined
  /** Whether the host is a node of this grid. One that has a certificate but no running daemon is taken to be. */
  readonly isJoined: boolean
  /** Whether a node of this grid has to be restarted, because it last ran another version. */
  readonly isOutdated: boolean
  /** Whether the daemon is running, and reaches none of the other nodes. */
  readonly isCutOff: boolean
}

export interface StartedHost {
  readonly id: string
  readonly name: string
  /** The number of the running daemon's descriptor. */
  readonly sequence: number
  /** Absent in the reply of a client. */
  readonly availability?: AvailabilityReport | undefined
  readonly warnings: readonly string[]
}

export class DeployedHost {
  /** Whether `inspect` has left its record on the host. */
  isInspected = false
  readonly #shell: Shell
  /** Sets `prefix` and `versions`. */
  readonly #paths: string

  /** Versions go into `lib/roost-versions` in `prefix`, and the command into its `bin`. Default: `~/.local`. */
  constructor(shell: Shell, prefix?: string) {
    this.#shell = shell
    this.#paths = `prefix=${prefix === undefined ? '"$HOME/.local"' : shellWord(prefix)}; versions="$prefix/lib/roost-versions"`
  }

  /** Describes the host, and keeps the machines that share its home from deleting the tarballs' versions meanwhile. */
  async inspect(tarballs: readonly Tarball[]): Promise<HostState> {
    const text = await this.#runScript(`uname -sm
      mkdir -p "$versions"; printf '%s\\n' ${tarballs.map(({ id }) => id).join(' ')} '# roost-versions/1' >"$record.next"
      echo "$(grep -sm 1 '^[0-9a-f]' "$record")"
      ls "$versions"`)
    this.isInspected = true
    const [platform = '', current = '', ...installed] = text.split('\n')
    return { platform, current, installed }
  }

  /** Unpacks a tarball. It becomes visible only if it is complete and runs here. */
  async install({ id, bytes }: Tarball): Promise<void> {
    const steps = [
      `set -e; ${this.#paths}; mkdir -p "$versions"; cd "$versions"; new=$(mktemp -d .new-XXXXXX); trap "rm -rf $new" EXIT`,
      'tar -xzf - --no-same-owner --strip-components=1 -C $new; chmod 755 $new',
      '[ -e $new/roost ] || ln -s lib/roost/roost $new/roost; $new/roost --version',
      `mv -T $new ${id} || [ -d ${id} ]`,
    ]
    await this.#shell(`sh -c ${shellWord(steps.join('; '))}`, bytes, UPLOAD_MS)
  }

  /** Asks an installed version about the host's daemon. Throws if only root can upgrade that. */
  async findDaemon({ id: version }: Tarball, { current }: HostState, fingerprint: string): Promise<HostDaemon> {
    const [uid = '', serviceText, statusText] = await this.#runSections(
      'id -u',
      `${programOf(version)} --json service status 2>/dev/null || true`,
      `${programOf(version)} --json status 2>/dev/null || true`,
    )
    const service = parseReply<{ isInstalled: boolean; scope?: string; dataDir: string }>(serviceText)
    const answered = parseReply<Status>(statusText)
    // Without a daemon of its own, `status` falls back to a dev grid.
    const status =
      answered && (!service || resolve(answered.dataDir) === resolve(service.dataDir)) ? answered : undefined
    if (service?.scope === 'system' && uid.trim() !== '0')
      throw new Error('a system service runs roost here; upgrade its package as root')
    const dataDir = status?.dataDir ?? service?.dataDir ?? '/nonexistent'
    const proc = `/proc/${Number(status?.pid)}`
    const sections = await this.#runSections(
      `base64 ${proc}/environ 2>/dev/null || true`,
      `base64 ${proc}/cmdline 2>/dev/null || true`,
      // In a shared home, the usual data directory may be another machine's.
      `data=${shellWord(dataDir)}; host=$(uname -n); first=$(head -n 1 "$data-hosts/.first" 2>/dev/null || true)
      ${status ? '' : '[ -z "$first" ] || [ "$first" = "${host%%.*}" ] || data=/nonexistent'}
      base64 "$data/launch.json" 2>/dev/null || true`,
      'base64 "$data/vo/node.crt" 2>/dev/null || true',
    )
    const [environ = '', cmdline = '', launch = '', certificate] = sections.map((text) =>
      Buffer.from(text, 'base64').toString(),
    )
    const home = /(?:^|\0)(\/[^\0]*?)\/(?:dist\/roost\.js|roost\.ts)\0/.exec(cmdline)?.[1]
    const isOtherVersion =
      home === undefined ? current !== version : !`${home}/`.includes(`/roost-versions/${version}/`)
    const previous = home === undefined ? current && programOf(current) : shellWord(`${home}/roost`)
    return {
      version,
      isRunning: status !== undefined,
      id: status?.id,
      isJoined: status ? status.grid.fingerprint === fingerprint : Boolean(certificate),
      isOutdated:
        isOtherVersion && (status ? status.grid.fingerprint === fingerprint : Boolean(current && certificate)),
      isCutOff: status?.unreachedPeers !== undefined,
      hasService: service?.isInstalled === true,
      previous: previous || undefined,
      environment: restoreEnvironment({ dataDir, environ, launch }),
    }
  }

  /** Stops any daemon, and starts one of the given version. The new version becomes the host's once it has started. */
  async restart(daemon: VersionSwitch, which: Which): Promise<void> {
    const program = programFor(daemon, which)
    await this.#runScript(`${runnerFor(daemon)}
      if run ${program} status >/dev/null 2>&1; then run ${program} down >/dev/null; fi
      ${startWith(program, daemon)}
      ${which === 'new' ? adopt(daemon.version) : ''}`)
  }

  /** Starts a daemon of the given version, where none is running. */
  async start(daemon: VersionSwitch, which: Which): Promise<void> {
    await this.#runScript(`${runnerFor(daemon)}\n${startWith(programFor(daemon, which), daemon)}`)
  }

  /** Makes the service, if there is one, run the given version from its next start on. */
  async pointService(daemon: VersionSwitch, which: Which): Promise<void> {
    await this.#runScript(`${runnerFor(daemon)}\n${pointService(programFor(daemon, which), daemon)}`)
  }

  /** Makes the new version the host's. */
  async adopt({ version }: VersionSwitch): Promise<void> {
    await this.#runScript(adopt(version))
  }

  /** Starts the new version unless a daemon is running. */
  async startAgain(daemon: VersionSwitch): Promise<void> {
    const program = programOf(daemon.version)
    await this.#runScript(`${runnerFor(daemon)}
      if ! run ${program} status >/dev/null 2>&1; then ${adopt(daemon.version)}; ${startWith(program, daemon)}; fi`)
  }

  /** Joins the grid, or applies the host's settings again, and installs a service if it can. */
  async join(daemon: HostDaemon, { labels, joinArgs }: Host, ticket: string | undefined): Promise<StartedHost> {
    const roost = `run ${programOf(daemon.version)}`
    const start =
      ticket === undefined ? `${roost} up --detach` : `export ROOST_TICKET=${shellWord(ticket)}; ${roost} join`
    const [json, serviceNotes = ''] = await this.#runSections(
      `${runnerFor(daemon)}
      (${start} ${joinArgs.map(shellWord).join(' ')})
      ${labels.length > 0 ? `${roost} node label ${labels.map(shellWord).join(' ')} >/dev/null` : ''}
      ${adopt(daemon.version)}`,
      `notes=$(${roost} service install 2>&1 >/dev/null) && echo "$notes" || echo "${NO_SERVICE}$notes"`,
    )
    const {
      id,
      name,
      availability,
      warnings = [],
    } = JSON.parse(json ?? '') as Omit<StartedHost, 'warnings'> & Partial<StartedHost>
    const { sequence } = JSON.parse(
      await this.#runScript(`${runnerFor(daemon)}\n${roost} node show ${shellWord(id)}`),
    ) as NodeReport
    return { id, name, sequence, availability, warnings: [...new Set([...warnings, ...warningsIn(serviceNotes)])] }
  }

  /** Deletes the versions that are no longer needed. Returns a warning if that fails. */
  async tidy(): Promise<string[]> {
    // After a failed upgrade, the previous version may lack the command.
    const script = `rm -f "$record.next"; roost="$versions/$(grep -sm 1 '^[0-9a-f]' "$record" || true)/roost"
      if "$roost" uninstall --help 2>/dev/null | grep -q old-versions; then "$roost" --json uninstall --old-versions --yes; fi`
    return this.#runScript(script).then(
      () => [],
      ({ message }: Error) => [`old versions were not deleted: ${message}`],
    )
  }

  /** Runs scripts in one shell, and returns the output of each. */
  async #runSections(...scripts: readonly string[]): Promise<string[]> {
    return (await this.#runScript(scripts.join(`\necho '${MARK}'\n`))).split(`${MARK}\n`)
  }

  async #runScript(script: string): Promise<string> {
    // `record` lists the versions that this machine needs; see node/service/old-versions.ts.
    const prelude = `set -e; ${this.#paths}; record="$versions/.used-by-$(uname -n)"; echo '${MARK}'; echo '${MARK}' >&2`
    return afterMark(await this.#shell('sh -s', `{ ${prelude}\n${script}\n} </dev/null\n`, STEP_MS))
  }
}

function programOf(version: string): string {
  return `"$versions"/${shellWord(version)}/roost`
}

function programFor({ version, previous = '' }: VersionSwitch, which: Which): string {
  return which === 'new' ? programOf(version) : previous
}

/** Defines `run PROGRAM ARGUMENTS`, which runs a roost command with the daemon's variables and JSON output. */
function runnerFor({ environment }: VersionSwitch): string {
  return `run() (\n${environment}\nprogram=$1; shift; exec "$program" --json "$@"\n)`
}

/** A service must name the version first, because `up` starts the daemon through it. */
function startWith(program: string, daemon: VersionSwitch): string {
  return `${pointService(program, daemon)}; run ${program} up --detach >/dev/null`
}

function pointService(program: string, { hasService }: VersionSwitch): string {
  return hasService ? `run ${program} service install --no-start >/dev/null` : ':'
}

/** Makes a version the one that the `roost` command runs, and the first in the record. */
function adopt(version: string): string {
  return `mkdir -p "$prefix/bin"; ln -sfn ${programOf(version)} "$prefix/bin/roost"
    { echo ${version}; grep -sv -e '^${version}$' -e '^# ${version} ' "$record" || true; } >"$versions/.new-record-$(uname -n)"
    mv -f "$versions/.new-record-$(uname -n)" "$record"`
}

/** Returns undefined if the command failed, and so printed nothing. */
function parseReply<Reply>(text: string | undefined): Reply | undefined {
  return text?.trim() ? (JSON.parse(text) as Reply) : undefined
}

/** Reads what `roost --json service install` wrote to stderr. */
function warningsIn(notes: string): string[] {
  if (notes.startsWith(NO_SERVICE))
    return [`the daemon will not start after a reboot: ${summarise(notes.slice(NO_SERVICE.length))}`]
  const last = notes.trim().split('\n').at(-1) ?? ''
  const { warnings = [last] } = (last.startsWith('{') && parseReply<{ warnings?: string[] }>(last)) || {}
  return warnings.map((text) => text.replace(/^warning: /, '')).filter(Boolean)
}
