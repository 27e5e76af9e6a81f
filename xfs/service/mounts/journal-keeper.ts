import { readdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { RECOVERED_DIRECTORY } from '../../../lib/common/disk/index.ts'
import { alignToTick } from '../../../lib/common/index.ts'
import type { PluginCheck } from '../../../overlay/contract/index.ts'
import { asRoostError, backoffMs, KeyedMutex } from '../../../overlay/index.ts'
import { errnoOf } from '../../mount/fuse/index.ts'
import { copyJournaledFiles, replayJournal, type RecoveredFile, type ReplayTarget } from '../../mount/journal/index.ts'
import { volumeNameOf, VolumeSession, type DataHost } from '../../protocol/index.ts'
import type { FilesDependencies } from '../files.ts'

/** How often journals are checked. It is well below a delegation's lease, so that others see no file missing. */
const CHECK_MS = 1_000
/** The longest delay before a failed replay is tried again. */
const RETRY_MS_MAX = 600_000

interface Dependencies extends Pick<FilesDependencies, 'volumes' | 'writer' | 'stores'> {
  readonly host: Pick<DataHost, 'runtime' | 'sleep' | 'log'>
}

/** Replays the journals that mounts have left behind, and reports those that need a person. */
export class JournalKeeper {
  readonly directory: string
  readonly #dependencies: Dependencies
  readonly #replays = new KeyedMutex()
  readonly #failures = new Map<string, { readonly message: string; readonly count: number; readonly retryMs: number }>()
  /** The readable copies of the files in each journal that its volume has refused. */
  readonly #copies = new Map<string, readonly RecoveredFile[]>()

  constructor(dependencies: Dependencies, directory: string) {
    this.#dependencies = dependencies
    this.directory = directory
    // The loop rejects when the node stops.
    this.#run().catch(() => {})
  }

  /** Replays a volume's journals now, with the credentials of a new mount. It never rejects. */
  async replayFor(volume: VolumeSession): Promise<void> {
    for (const name of this.#names('.journal')) if (volumeOf(name) === volume.name) await this.#replay(name, volume)
  }

  checks(): PluginCheck[] {
    return this.#names('').flatMap((name): PluginCheck | [] => {
      const [path, failure] = [join(this.directory, name), this.#failures.get(name)]
      const check = (state: PluginCheck['state'], detail: string, hint: string): PluginCheck => ({
        name: `mount of ${volumeOf(name)}`,
        state,
        detail,
        hint,
      })
      if (name.endsWith('.recovered'))
        return check(
          'warning',
          'some files were saved under other names',
          `${path} lists them; move them, and delete the list`,
        )
      if (name.endsWith('.damaged'))
        return check(
          'failed',
          'a journal is damaged, so the last files may be missing',
          `write them again, and delete ${path}`,
        )
      if (!failure) return []
      const hint = `remove the cause and mount the volume again, or delete ${path} to discard them`
      return check('failed', `some files are only in a journal on this machine: ${failure.message}`, hint)
    })
  }

  async #run(): Promise<void> {
    for (; ; await this.#dependencies.host.sleep(alignToTick(CHECK_MS)))
      for (const name of this.#names('.journal'))
        if (performance.now() >= (this.#failures.get(name)?.retryMs ?? 0)) await this.#replay(name)
  }

  #replay(name: string, offered?: VolumeSession): Promise<void> {
    const { host, volumes } = this.#dependencies
    return this.#replays.run(name, async () => {
      const ending = new AbortController()
      try {
        await replayJournal(join(this.directory, name), ({ volume, member }) =>
          this.#targetOf(
            offered?.memberId === member ? offered : new VolumeSession(volumes.ofId(volume), { id: member }, host),
            ending.signal,
          ),
        )
        this.#failures.delete(name)
        for (const copy of this.#copies.get(name) ?? []) await copy.remove()
        this.#copies.delete(name)
      } catch (thrown) {
        ending.abort()
        const [error, count] = [asRoostError(thrown), this.#failures.get(name)?.count ?? 0]
        const retryMs = performance.now() + backoffMs(count, CHECK_MS, RETRY_MS_MAX)
        this.#failures.set(name, { message: error.message, count: count + 1, retryMs })
        host.log.warn({ journal: name, error }, "failed to replay a mount's journal; will retry")
        if (errnoOf(error) && !this.#copies.has(name)) await this.#copyFiles(name, error.message)
      }
    })
  }

  async #copyFiles(name: string, reason: string): Promise<void> {
    const recovered = recoveryDirectoryOf(dirname(this.directory))
    try {
      this.#copies.set(name, await copyJournaledFiles(join(this.directory, name), recovered, reason))
    } catch (error) {
      this.#dependencies.host.log.warn(
        { journal: name, error },
        "failed to copy files out of a mount's journal; will retry",
      )
    }
  }

  #targetOf(volume: VolumeSession, signal: AbortSignal): ReplayTarget {
    const { writer, stores } = this.#dependencies
    return {
      execute: (batch) => volume.execute('mount-outcomes', batch),
      query: (view) => volume.query('mount-view', view),
      async store(bytes, path) {
        const offers = await stores.matching((await volume.known()).where).offers()
        const upload = await writer.begin(volume, bytes, { path, offers, signal })
        await writer.settle([upload])
        return upload
      },
    }
  }

  #names(suffix: string): string[] {
    try {
      return readdirSync(this.directory).filter((name) => name.endsWith(suffix))
    } catch {
      return []
    }
  }
}

function volumeOf(journalName: string): string {
  return volumeNameOf(journalName.replace(/\.\w+\.journal(\.\w+)?$/, ''))
}

/** Returns where the daemon keeps recovered files, given the plugin's directory. */
export function recoveryDirectoryOf(dataDir: string): string {
  return resolve(dataDir, '../..', RECOVERED_DIRECTORY)
}
