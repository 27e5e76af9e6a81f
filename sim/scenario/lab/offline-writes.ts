import { pick, type Rng } from '../../../overlay/env/index.ts'
import { bytesOf, NAMES, type FileDaemon, type FileUser } from '../../files/index.ts'

/**
 * The use of a volume that allows offline work. Its history is not linearizable, so no write here replaces another:
 * each adds a unique word to a shared file or creates a file, and every acknowledged word must be found in the end.
 */
export class OfflineWrites {
  readonly #rng: Rng
  readonly #acknowledged: { readonly directory: string; readonly name: string; readonly word: string }[] = []
  #wordsCount = 0

  constructor(rng: Rng) {
    this.#rng = rng
  }

  /** Reads, extends or creates a file, and returns whether that succeeded. */
  async request(user: FileUser, directory: string): Promise<boolean> {
    const shared = pick(NAMES, this.#rng)!
    const type = pick(['read', 'read', 'append', 'write'] as const, this.#rng)!
    if (type === 'read') return (await user.do(directory, { type, name: shared })).output !== undefined
    const word = `w${this.#wordsCount++}`
    const name = type === 'append' ? shared : word
    const { output } = await user.do(directory, { type, name, content: `${word}.` })
    if (output === 'done') this.#acknowledged.push({ directory, name, word })
    return output === 'done'
  }

  /** Describes an acknowledged write that is neither under its name nor in a conflict file, if any. */
  async findLost(user: FileUser, { volume }: FileDaemon): Promise<string | undefined> {
    for (const [directory, writes] of Map.groupBy(this.#acknowledged, (write) => write.directory)) {
      const { names } = await volume.query('names', { type: 'names', place: { path: directory }, after: '' })
      const found = new Set<string>()
      for (const name of names) {
        const { output = '' } = await user.do(directory, { type: 'read', name })
        const [original] = name.split('.conflict-')
        for (const word of String.fromCharCode(...bytesOf(output)).split('.')) found.add(`${original} ${word}`)
      }
      const lost = writes.find(({ name, word }) => !found.has(`${name} ${word}`))
      if (lost) return `no version of ${directory}/${lost.name} has ${lost.word}`
    }
    return undefined
  }
}
