import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import type { UnitOrder, UnitUsage } from '../../protocol/index.ts'
import { hostArgumentsOf, runOf } from '../command-line.ts'
import type { Takeover, UnitDirectory } from '../unit-directory.ts'
import { writeAt } from './journal-file.ts'

const REPLY_BYTES_MAX = 1024 ** 2
/** The unit of `ru_inblock` and `ru_oublock` (getrusage(2)). */
const BLOCK_BYTES = 512

/** A runner's report of an element's exit. */
export interface RunnerReply {
  readonly code: number
  readonly usage: UnitUsage
  /** The paths in the sandbox that may have changed, if the runner watches it. */
  readonly touched: readonly string[] | undefined
}

/** The daemon's end of the request file and the connection of scripts/runner.pl. */
export class RunnerLink {
  readonly #requests: number
  readonly #directory: number
  readonly #server = createServer((socket) => this.#accept(socket))
  #socket: Socket | undefined
  #number = 0
  #input: Buffer = Buffer.alloc(0)
  #wake: (() => void) | undefined
  #isClosed = false

  constructor({ path }: UnitDirectory) {
    this.#requests = openSync(join(path, 'request'), 'w', 0o600)
    this.#directory = openSync(path, 'r')
  }

  async listen(): Promise<void> {
    // The directory's own path may be too long for a socket.
    this.#server.on('error', () => this.close()).listen(`/proc/self/fd/${this.#directory}/control`)
    if (!this.#server.listening) await once(this.#server, 'listening')
  }

  /** Commits the runner to an element. Its number is at both ends, so that a torn request counts as none. */
  request(order: UnitOrder, takeover: Takeover): void {
    const { env, jobId, unitId, array } = order
    const item = Object.entries(env).filter(([name]) => name.startsWith('ROOST_ITEM'))
    const variables = [...item, ['ROOST_JOB', jobId], ['ROOST_UNIT', unitId], ['ROOST_ARRAY_INDEX', array?.index]]
    const command = hostArgumentsOf(runOf(order))
    const words = [JSON.stringify(takeover), variables.length, ...variables.map((pair) => pair.join('=')), ...command]
    const framed = Buffer.from(`${' '.repeat(8)}${words.join('\0')}${' '.repeat(4)}`)
    framed.writeUInt32BE(++this.#number, 0)
    framed.writeUInt32BE(framed.length - 12, 4)
    framed.writeUInt32BE(this.#number, framed.length - 4)
    writeAt(this.#requests, framed, 0)
  }

  /** Resolves when the runner has started inside its sandbox. Rejects if the link is closed first. */
  async ready(): Promise<void> {
    await this.#receive()
  }

  /** Has the runner carry out the request, and resolves at the element's exit. Rejects if the link is closed first. */
  async run({ startsWatching }: { readonly startsWatching: boolean }): Promise<RunnerReply> {
    this.#socket?.write(startsWatching ? 'w' : '.')
    const text = await this.#receive()
    if (!/^\d{1,3}(\0\d{1,12}){3}(\0|$)/.test(text) || Number.parseInt(text) > 255) throw new Error('invalid reply')
    const [code, peakKib, readCount, writtenCount, isWatched, ...touched] = text.split('\0')
    const usage = {
      memoryBytes: 1_024 * Number(peakKib),
      readBytes: BLOCK_BYTES * Number(readCount),
      writtenBytes: BLOCK_BYTES * Number(writtenCount),
    }
    // A name that is not UTF-8 has not survived decoding.
    return { code: Number(code), usage, touched: isWatched && !text.includes('\uFFFD') ? touched : undefined }
  }

  /** Lets the runner exit once it has carried out the last request. */
  close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    this.#server.close()
    this.#socket?.destroy()
    closeSync(this.#requests)
    closeSync(this.#directory)
    this.#wake?.()
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  #accept(socket: Socket): void {
    this.#server.close()
    this.#socket = socket.on('error', () => {}).on('close', () => this.close())
    socket.on('data', (chunk: Buffer) => {
      this.#input = this.#input.length === 0 ? chunk : Buffer.concat([this.#input, chunk])
      if (this.#input.length > REPLY_BYTES_MAX) this.close()
      this.#wake?.()
    })
  }

  async #receive(): Promise<string> {
    while (!this.#isClosed) {
      const input = this.#input
      const end = input.length < 4 ? Infinity : 4 + input.readUInt32BE()
      if (end <= input.length) {
        this.#input = input.subarray(end)
        return input.toString('utf8', 4, end)
      }
      await new Promise<void>((resolve) => (this.#wake = resolve))
    }
    throw new Error('the link to the runner is closed')
  }
}

/** Returns the last element that a runner was committed to, if its request is complete. */
export function readLastRequest({ path }: UnitDirectory): Takeover | undefined {
  try {
    const framed = readFileSync(join(path, 'request'))
    if (framed.readUInt32BE(0) !== framed.readUInt32BE(8 + framed.readUInt32BE(4))) return undefined
    return JSON.parse(framed.toString('utf8', 8, framed.indexOf(0, 8))) as Takeover
  } catch {
    return undefined
  }
}
