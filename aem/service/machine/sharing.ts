import { lstatSync, mkdirSync } from 'node:fs'
import type { Host } from '../../../overlay/contract/index.ts'
import type { MachineLedger } from '../../protocol/index.ts'
import type { FileLedger, LedgerOptions } from './file-ledger.ts'

/** How soon the first context's daemon notices that another context lends the machine too. A check is one stat call. */
const CHECK_MS = 2_000

type SharingHost = Pick<Host, 'self' | 'log' | 'dataDir' | 'siblings'>

/** Opens the machine's ledger if other daemons lend the same machine, which may begin while this one runs. */
export class MachineSharing {
  ledger: FileLedger | undefined
  #listener: ((ledger: MachineLedger) => void) | undefined
  #timer: NodeJS.Timeout | undefined

  /** Starts with the ledger in the directory `setting`, or else in the default one. */
  async start(host: SharingHost, launcher: LedgerOptions['launcher'], setting: string | undefined): Promise<void> {
    const open = async (directory: string, prepare: () => void): Promise<FileLedger> => {
      const { FileLedger } = await import('./file-ledger.ts')
      const { self: name, log, dataDir } = host
      this.ledger = new FileLedger({ directory, prepare, name, log, dataDir, launcher })
      this.#listener?.(this.ledger)
      return this.ledger
    }
    if (setting !== undefined) return void (await open(setting, () => mkdirSync(setting, { recursive: true })))
    const siblings = await host.siblings?.()
    if (!siblings) return
    const { directory, isFirst } = siblings
    const openOwn = (): Promise<FileLedger> => open(directory, () => makeOwnDirectory(directory))
    if (isOwnDirectory(directory)) await openOwn()
    else if (!isFirst) await (await openOwn()).waitForOthers(2 * CHECK_MS)
    else
      this.#timer = setInterval(() => {
        if (!isOwnDirectory(directory)) return
        clearInterval(this.#timer)
        openOwn().catch((error: unknown) => host.log.error({ error }, 'failed to open the machine ledger'))
      }, CHECK_MS).unref()
  }

  readonly whenShared = (listener: (ledger: MachineLedger) => void): void => {
    this.#listener = listener
    if (this.ledger) listener(this.ledger)
  }

  stop(): void {
    clearInterval(this.#timer)
    this.#listener = undefined
    this.ledger?.close()
  }
}

/** Creates the default directory. Any user can write to its parent, so an existing one is checked. */
function makeOwnDirectory(path: string): void {
  mkdirSync(path, { recursive: true, mode: 0o700 })
  if (!isOwnDirectory(path)) throw new Error('it is a link, or belongs to another user')
}

function isOwnDirectory(path: string): boolean {
  try {
    const stats = lstatSync(path, { throwIfNoEntry: false })
    return stats?.isDirectory() === true && stats.uid === process.getuid?.()
  } catch {
    return false
  }
}
