// Restarts this machine's daemon with a new version, which is on trial until it has started; see node/daemon/trial.ts.
// The journal lets a later `roost upgrade` finish after a crash. Every step can be repeated.
import { join } from 'node:path'
import { StateFile } from '../../../../lib/common/disk/index.ts'
import type { Fetch } from '../../../../overlay/contract/index.ts'
import { asRoostError, RoostError, shape, shellWord, type ShapeOf } from '../../../../overlay/index.ts'
import type { UpgradeReport } from '../../../api/index.ts'
import { RollbackPoint } from '../../../backup/index.ts'
import { describeProcess, isSameProcess, socketFetch, stopDaemon, waitUntilGone } from '../../../client/index.ts'
import {
  LOG_NAME,
  openDataDirectory,
  readMarker,
  removeMarker,
  SOCKET_NAME,
  UPGRADE_DIRECTORY,
  writeMarker,
} from '../../../data/index.ts'
import { findService, managerOf } from '../../../service/index.ts'
import { get } from '../../request.ts'
import type { Session } from '../../session.ts'
import {
  DeployedHost,
  localShell,
  switchVersion,
  UpgradeError,
  type VersionSwitch,
  type Which,
} from '../deploy/index.ts'
import { runningDaemon } from '../own-daemon.ts'

const COMMAND = 'roost upgrade'
const HELD_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

const text = shape.text(1_048_576)
const journalShape = shape.record({
  /** The new version, for messages. */
  build: text,
  prefix: text,
  /** The new version's directory in the prefix. */
  id: text,
  /** The previous version's `roost` script. */
  previous: text,
  /** Shell commands that restore the daemon's variables. */
  environment: text,
  /** The plugins that were running. */
  plugins: shape.list(text, 1_000),
  /** The command that is at work. */
  process: shape.optional(shape.record({ pid: shape.integer(), started: text })),
})

export type Journal = ShapeOf<typeof journalShape>

/** Returns the switch that an interrupted command has left. Throws `CONFLICT` if that command is still running. */
export function readJournal(dataDir: string): Journal | undefined {
  const journal = journalFile(dataDir).read()
  if (journal?.process && isSameProcess(journal.process))
    throw new RoostError('CONFLICT', `process ${journal.process.pid} is upgrading this machine`, {
      hint: 'wait for it',
    })
  return journal
}

function journalFile(dataDir: string): StateFile<Journal> {
  return new StateFile({
    path: join(dataDir, UPGRADE_DIRECTORY, 'journal.json'),
    version: 1,
    parse: (value) => journalShape(value, 'journal'),
    onDamage: { type: 'refuse', remedy: 'delete it, and start the daemon' },
  })
}

/** Returns the steps of `roost deploy`, for the daemon in `dataDir`. */
export function thisHost({ host }: Session, dataDir: string, prefix: string): DeployedHost {
  return new DeployedHost(localShell({ ...host.env, ROOST_DATA: dataDir, ROOST_CONTEXT: undefined }), prefix)
}

export class LocalSwitch {
  readonly #session: Session
  readonly #dataDir: string
  readonly #journal: Journal
  readonly #host: DeployedHost
  readonly #versions: VersionSwitch
  /** Unlike the session's, it still works after Ctrl-C. */
  readonly #fetch: Fetch
  /** Whether the new daemon has passed its trial, and so may have data that no rollback point has. */
  #hasPassed = false

  constructor(session: Session, dataDir: string, journal: Journal) {
    const { prefix, id, previous, environment } = journal
    this.#session = session
    this.#dataDir = dataDir
    this.#journal = journal
    this.#host = thisHost(session, dataDir, prefix)
    this.#fetch = socketFetch(join(dataDir, SOCKET_NAME), { signal: new AbortController().signal, unreachableHint: '' })
    const hasService = findService(dataDir, session.host.env) !== undefined
    this.#versions = { version: id, previous: shellWord(previous), environment, hasService }
  }

  /** Switches to the new version. Throws `DAEMON_START_FAILED` if that fails. Signals do not interrupt it. */
  async run(): Promise<void> {
    const { output } = this.#session
    const hold = (): void => output.progress('finishing first, so that a daemon is running')
    for (const name of HELD_SIGNALS) process.on(name, hold)
    try {
      const self = describeProcess(process.pid)
      await journalFile(this.#dataDir).write({ ...this.#journal, ...(self && { process: self }) })
      const steps = {
        restart: (_: VersionSwitch, which: Which) => (which === 'new' ? this.#startNew() : this.#startPrevious()),
        startAgain: () => (this.#hasPassed ? this.#host.startAgain(this.#versions) : Promise.resolve()),
      }
      if ((await this.running()) !== 'new') await switchVersion(steps, this.#versions, (note) => output.progress(note))
      await this.#host.adopt(this.#versions)
      await this.close()
    } catch (error) {
      if (!(error instanceof UpgradeError)) throw error
      if (!error.isDown) await this.close()
      const log = join(this.#dataDir, LOG_NAME)
      throw new RoostError('DAEMON_START_FAILED', error.message, {
        cause: error,
        hint: error.isDown ? `see ${log}, fix the cause, and run \`${COMMAND}\` again` : `show ${log} to the admin`,
      })
    } finally {
      for (const name of HELD_SIGNALS) process.off(name, hold)
    }
  }

  /** Returns whether the daemon is the new version, any other, or not running. One that answers has passed its trial. */
  async running(): Promise<Which | undefined> {
    if (!(await runningDaemon(this.#dataDir).catch(() => undefined))) return undefined
    const { running } = await this.report()
    return running.entry.includes(`/${this.#journal.id}/`) ? 'new' : 'previous'
  }

  report(): Promise<UpgradeReport> {
    return get({ fetch: this.#fetch }, '/upgrade')
  }

  /** Deletes the rollback point and the journal. A daemon must be running. */
  async close(): Promise<void> {
    const point = await this.#rollbackPoint()
    point.discard()
    await journalFile(this.#dataDir).remove()
  }

  async #startNew(): Promise<void> {
    this.#session.output.progress('restarting the daemon')
    await this.#stop()
    await this.#undoTrial()
    const point = await this.#rollbackPoint()
    point.discard()
    // Any daemon that starts from here on removes the marker, and so makes the copy void.
    await writeMarker(this.#dataDir, 'trial.json', { plugins: this.#journal.plugins })
    await point.save()
    try {
      await this.#start('new')
    } finally {
      this.#hasPassed = !readMarker(this.#dataDir, 'trial.json')
    }
  }

  async #startPrevious(): Promise<void> {
    // The service must not start the new version again behind our back.
    await this.#host.pointService(this.#versions, 'previous')
    await this.#stop()
    await this.#undoTrial()
    await this.#start('previous')
  }

  async #start(which: Which): Promise<void> {
    // `roost up` also fails for a plugin that was broken before, so the daemon's answer decides.
    const failure = await this.#host.start(this.#versions, which).catch((error: Error) => error)
    const running = await this.running()
    if (running === which) return
    throw failure ?? new Error(running ? 'something has started another version instead' : 'its daemon has exited')
  }

  async #stop(): Promise<void> {
    if (await runningDaemon(this.#dataDir).catch(() => undefined)) await stopDaemon(this.#fetch, '/shutdown')
  }

  /** Returns the data to the rollback point, unless a daemon has started completely since. */
  async #undoTrial(): Promise<void> {
    const dataDir = this.#dataDir
    const point = await this.#rollbackPoint()
    const isUndoable = (): boolean => point.exists && readMarker(dataDir, 'trial.json') !== undefined
    if (isUndoable()) {
      await writeMarker(dataDir, 'incomplete.json', { command: COMMAND })
      await this.#endStartingDaemon()
      if (isUndoable()) await point.restore()
    }
    // The previous version must start even if one of its plugins does not.
    if (readMarker(dataDir, 'trial.json')) await writeMarker(dataDir, 'trial.json', { plugins: [] })
    if (readMarker(dataDir, 'incomplete.json')?.command === COMMAND) await removeMarker(dataDir, 'incomplete.json')
  }

  /** Kills a daemon that hangs in its trial, or that the service has just started. */
  async #endStartingDaemon(): Promise<void> {
    const service = findService(this.#dataDir, this.#session.host.env)
    if (service) await kill((await managerOf(service).state(service)).pid)
    try {
      await (await openDataDirectory(this.#dataDir)).close()
    } catch (thrown) {
      const { code, data } = asRoostError(thrown)
      // Any other error is about files that the rollback replaces.
      if (code !== 'DAEMON_RUNNING') return
      if (typeof data?.['pid'] !== 'number') throw thrown
      await kill(data['pid'])
    }
  }

  async #rollbackPoint(): Promise<RollbackPoint> {
    const plugins = await Promise.all(Object.values(this.#session.host.builtInPlugins).map((load) => load()))
    return new RollbackPoint(this.#dataDir, plugins)
  }
}

async function kill(pid: number | undefined): Promise<void> {
  const identity = pid === undefined ? undefined : describeProcess(pid)
  if (!identity) return
  process.kill(identity.pid, 'SIGKILL')
  await waitUntilGone(identity)
}
