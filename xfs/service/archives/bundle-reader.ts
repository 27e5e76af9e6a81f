import { createReadStream } from 'node:fs'
import { ByteReader, collect } from '../../../lib/common/streams/index.ts'
import { RoostError } from '../../../overlay/index.ts'
import { readTar } from '../../commands/archive/index.ts'
import { OBJECT_BYTES_MAX, STORED_BYTES_MAX } from '../../protocol/index.ts'
import { objectHash } from '../../store/index.ts'
import type { Chunk, ChunkObject } from './stored-objects.ts'

export interface Bundled {
  readonly offset: number
  readonly sizeBytes: number
  readonly isEncrypted: boolean
  readonly chunks: AsyncIterable<Chunk>
}

/**
 * Rebuilds all objects of a file from a local bundle, whose layout bundle-writer.ts describes. Throws `ARCHIVE_INVALID`
 * rather than yield one whose hash differs from its chunk's.
 */
export async function* readObjects(
  path: string,
  { offset, sizeBytes, isEncrypted, chunks }: Bundled,
): AsyncGenerator<ChunkObject, void, void> {
  await using stream = createReadStream(path, { start: offset })
  const entries = readTar(stream, 'it')
  const invalid = (): RoostError => new RoostError('ARCHIVE_INVALID', `the file at byte ${offset} has changed`)
  const nextBody = async (isExpected: (sizeBytes: number) => boolean): Promise<AsyncIterable<Buffer>> => {
    const { value: entry } = await entries.next()
    if (entry?.type !== 'file' || !isExpected(entry.sizeBytes)) throw invalid()
    return entry.body
  }
  const nextObject = async (): Promise<Buffer> => collect(await nextBody((bytes) => bytes <= STORED_BYTES_MAX))

  const truncated: Chunk[] = []
  if (!isEncrypted) {
    const contents = new ByteReader(await nextBody((bytes) => bytes === sizeBytes), 'the file')
    for await (const chunk of chunks) {
      await contents.skip(chunk.index * OBJECT_BYTES_MAX - contents.position)
      const object = await contents.read(chunk.bytes)
      if (objectHash(object) === chunk.hash) yield { chunk, object }
      else truncated.push(chunk)
    }
  } else if (String(await nextObject()) !== `${sizeBytes}\n`) throw invalid()
  for await (const chunk of isEncrypted ? chunks : truncated) {
    const object = await nextObject()
    if (objectHash(object) !== chunk.hash) throw invalid()
    yield { chunk, object }
  }
}
