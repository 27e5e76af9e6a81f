import { setTimeout as sleep } from 'node:timers/promises'
import type { FileServer, GridFiles, SentFile } from '../../../overlay/contract/index.ts'
import { asRoostError, RoostError } from '../../../overlay/index.ts'
import {
  accessTo,
  connectTo,
  copiedModes,
  openFile,
  openVolumeFor,
  type SecretValues,
  type TransferLimits,
} from '../../execution/index.ts'
import { FILE_URL, publicUrl, volumePathOf, type RemoteFile, type UnitOrder } from '../../protocol/index.ts'
import type { SubmitterFiles } from './submitter-files.ts'

/** The pauses before an unreachable server is tried again. */
const RETRY_DELAYS_MS = [1_000, 5_000]

export interface UploadDependencies {
  readonly files: GridFiles
  readonly submitterFiles: Pick<SubmitterFiles, 'send'>
  readonly secretsOf: (order: UnitOrder) => SecretValues
  /** What the machine's owner has closed, even if the job has network access. */
  readonly limits?: TransferLimits
}

/** Copies one unit's files to servers, volumes and the submit node. The files also stay in the sandbox. */
export class Uploader {
  readonly #dependencies: UploadDependencies
  readonly #order: UnitOrder
  readonly #signal: AbortSignal
  /** The open connection. Consecutive files usually go to the same account. */
  #current: { readonly account: string; readonly server: FileServer } | undefined
  #retriesCount = 0

  constructor(dependencies: UploadDependencies, order: UnitOrder, signal: AbortSignal) {
    this.#dependencies = dependencies
    this.#order = order
    this.#signal = signal
    signal.addEventListener('abort', () => this.#current?.server.close())
  }

  /** Sends the files in order, and stops at the first error. A missing file is reported after the others are sent. */
  async sendAll(sandbox: string, uploads: readonly RemoteFile[]): Promise<void> {
    const missing: string[] = []
    try {
      for (const upload of uploads) if (!(await this.#send(sandbox, upload))) missing.push(JSON.stringify(upload.name))
    } finally {
      this.#current?.server.close()
    }
    if (missing.length > 0) throw new RoostError('UNIT_FAILED', `the job wrote no file named ${missing.join(' or ')}`)
  }

  async #send(sandbox: string, { name, url }: RemoteFile): Promise<boolean> {
    const signal = this.#signal
    for (;;) {
      signal.throwIfAborted()
      const handle = await openFile(sandbox, name)
      if (!handle) return false
      const bytes = handle.createReadStream({ autoClose: false })
      try {
        const { mode } = await copiedModes(sandbox, name, handle)
        await this.#write(url, { bytes, sizeBytes: (await handle.stat()).size, mode, signal })
        return true
      } catch (cause) {
        const { code, message } = asRoostError(cause)
        const delayMs = code === 'HOST_UNREACHABLE' ? RETRY_DELAYS_MS[this.#retriesCount++] : undefined
        if (delayMs === undefined)
          throw new RoostError(code, `${publicUrl(url)}: ${message.replace(/^\w+:\/\/\S*: /, '')}`, { cause })
        await sleep(delayMs, undefined, { signal })
      } finally {
        bytes.destroy()
        await handle.close()
      }
    }
  }

  async #write(url: string, file: SentFile): Promise<void> {
    const { files, submitterFiles, secretsOf, limits } = this.#dependencies
    const order = this.#order
    if (FILE_URL.test(url)) return submitterFiles.send(order, url, file)
    const place = volumePathOf(url)
    if (place) {
      const volume = openVolumeFor(order, place.volume, files)
      if (!volume.write) throw new RoostError('UNIT_FAILED', "this node's file plugin cannot write single files")
      return volume.write(place.path, file)
    }
    const account = url.split('/', 3).join('/')
    if (this.#current?.account !== account) {
      this.#current?.server.close()
      const secrets = order.logins && order.secrets ? secretsOf(order) : {}
      const access = { ...accessTo(url, order, secrets), ...(limits?.isOutsideOnly && limits) }
      this.#current = { account, server: await connectTo(url, access, files) }
    }
    const { server } = this.#current
    await server.write(server.pathOf(url), file)
  }
}
