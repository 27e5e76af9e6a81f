import { asRoostError } from '../../overlay/index.ts'
import { checkVersions, MISSING, TORN, type Violation } from './checks.ts'
import { describe, isOk, type Operation } from './history.ts'
import { VOLUME, type Member } from './member.ts'
import { insist } from './patience.ts'
import type { Context } from './workload.ts'

export const FILES = `/xfs/files/${VOLUME}`
export const CHANGES = `/xfs/volumes/${VOLUME}/changes`

/** One way to reach files. */
export interface Access {
  write(member: Member, key: string, version: number): Promise<unknown>
  /** Returns undefined if the file does not exist. */
  read(member: Member, key: string): Promise<string | Buffer | undefined>
}

/** Records the reads and writes of files whose contents name their key and version. */
export class VersionedFiles {
  readonly #context: Context
  readonly #name: string
  readonly #access: Access

  constructor(context: Context, name: string, access: Access) {
    this.#context = context
    this.#name = name
    this.#access = access
  }

  get writes(): Operation[] {
    return this.#context.history.all(`${this.#name}.write`)
  }

  async write(member: Member, key: string, version: number): Promise<boolean> {
    const write = async (): Promise<void> => void (await this.#access.write(member, key, version))
    return isOk(await this.#context.history.record(member, { kind: `${this.#name}.write`, key, version }, write))
  }

  read(member: Member, key: string): Promise<Operation<number>> {
    return this.#context.history.record(member, { kind: `${this.#name}.read`, key }, async () =>
      versionOf(key, (await this.#access.read(member, key))?.toString()),
    )
  }

  /** Reads these files once more, and checks all reads. */
  async *check(readers: readonly Member[], keys = this.writes.map(({ key }) => key)): AsyncGenerator<Violation> {
    for (const [at, key] of [...new Set(keys)].entries())
      await insist(async () => {
        const read = await this.read(readers[at % readers.length]!, key)
        if (!isOk(read)) throw new Error(describe(read))
      })
    yield* checkVersions(this.writes, this.#context.history.all(`${this.#name}.read`))
  }
}

/** Reads a file of the shared volume through the API. Returns undefined if it does not exist. */
export function readFile(member: Member, path: string): Promise<Buffer | undefined> {
  return unless(['ENOENT'], member.request('GET', `${FILES}/${path}`))
}

/** Returns undefined instead of throwing an error with one of these codes. */
export function unless<Result>(codes: readonly string[], request: Promise<Result>): Promise<Result | undefined> {
  return request.catch((thrown: unknown) => {
    if (codes.includes(asRoostError(thrown).code)) return undefined
    throw thrown
  })
}

export function contentOf(key: string, version: number): string {
  return `${version} ${key}\n`.repeat(linesCountOf(version))
}

/** Returns a script that writes a version to `path` in place, and waits until it is saved. */
export function writeScript(path: string, key: string, version: number): string {
  return `yes '${version} ${key}' | head -n ${linesCountOf(version)} | dd of=${path} bs=64k conv=fsync status=none`
}

export function versionOf(key: string, content: string | undefined): number {
  if (content === undefined) return MISSING
  const version = Number.parseInt(content)
  return content === contentOf(key, version) ? version : TORN
}

function linesCountOf(version: number): number {
  return version % 5 === 0 ? 9_000 : 3
}
