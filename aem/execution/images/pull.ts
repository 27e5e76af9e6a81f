import { readFile } from 'node:fs/promises'
import { DownloadError } from '../../../lib/http/index.ts'
import { Semaphore } from '../../../overlay/index.ts'
import { bytesText, parseImageReference } from '../../protocol/index.ts'
import {
  DOCUMENT_BYTES_MAX,
  indexOrManifestSchema,
  parseDocument,
  RegistryClient,
  type Descriptor,
  type RegistryOptions,
} from '../../registry/index.ts'
import type { GetBlob } from './blob-cache.ts'
import { unusable } from './image.ts'
import { chooseManifest, configSchema, INDEX_DEPTH_MAX, settingsOf, type Layers } from './layers.ts'

export interface PullOptions extends RegistryOptions {
  /** Receives the current activity, for the job's owner. */
  readonly report: (text: string) => void
  /** Receives a summary if anything was downloaded. */
  readonly note: (text: string) => void
}

export interface PulledLayers extends Layers {
  /** The verified hash of each file. */
  readonly hashes: readonly string[]
}

/** How many layers of an image are downloaded at once, as in Docker. */
const DOWNLOADS_COUNT_MAX = 3

/**
 * Fetches the layers of a pinned image for this machine's platform. The registry is contacted only for blobs that are
 * not cached. Throws `UNIT_FAILED` if the pull fails or the layers exceed `bytesMax`.
 */
export async function pull(
  container: string,
  getBlob: GetBlob,
  { report, note, bytesMax, ...options }: PullOptions & { readonly bytesMax: number },
): Promise<PulledLayers> {
  const reference = parseImageReference(container)
  const image = container.replace(/@.*/, '')
  if (reference.digest === undefined) throw unusable(image, 'it was submitted without a digest')
  report(`pulling ${image}`)
  const finished = new AbortController()
  const signal = AbortSignal.any([options.signal, finished.signal])
  const client = new RegistryClient(reference, { ...options, signal })
  const read = async (kind: string, digest: string): Promise<Buffer> =>
    readFile(await getBlob({ digest, size: DOCUMENT_BYTES_MAX }, () => client.stream(`${kind}/${digest}`)))
  const manifestOf = async (digest: string, depth: number): Promise<{ config: Descriptor; layers: Descriptor[] }> => {
    const found = parseDocument(await read('manifests', digest), indexOrManifestSchema, 'image manifest')
    if ('layers' in found) return found
    if (depth > INDEX_DEPTH_MAX) throw unusable(image, 'its indexes are nested too deeply')
    return manifestOf(chooseManifest(found.manifests, image)[0].digest, depth + 1)
  }
  try {
    const { config, layers } = await manifestOf(reference.digest, 1)
    const parsed = parseDocument(await read('blobs', config.digest), configSchema, 'configuration')
    const settings = settingsOf(parsed, layers.length, image)
    const totalBytes = layers.reduce((sum, { size }) => sum + size, 0)
    if (totalBytes > bytesMax) throw unusable(image, `its layers exceed ${bytesText(bytesMax)}`)
    const pulled = { count: 0, bytes: 0 }
    const downloads = new Semaphore(DOWNLOADS_COUNT_MAX)
    const getLayer = (layer: Descriptor): Promise<string> =>
      getBlob(layer, async function* () {
        signal.throwIfAborted()
        pulled.count++
        for await (const event of client.stream(`blobs/${layer.digest}`)) {
          if (event.type === 'data') pulled.bytes += event.bytes.length
          report(`pulling ${image}: ${bytesText(pulled.bytes)} of at most ${bytesText(totalBytes)}`)
          yield event
        }
      })
    const files = await Promise.all(layers.map((layer) => downloads.run(() => getLayer(layer))))
    if (pulled.count > 0)
      note(`pulled ${pulled.count} of ${layers.length} layers of ${image} (${bytesText(pulled.bytes)})`)
    report(`unpacking ${image}`)
    return { ...settings, files, hashes: layers.map(({ digest }) => digest.replace(/.*:/, '')) }
  } catch (thrown) {
    if (thrown instanceof DownloadError && thrown.response?.statusCode === 429) {
      const remedy = options.login ? 'try again later' : 'run `docker login` and submit again, or try later'
      throw unusable(image, `${reference.registry} limits the rate of pulls; ${remedy}`, thrown)
    }
    throw thrown instanceof DownloadError ? unusable(image, `the pull failed: ${thrown.message}`, thrown) : thrown
  } finally {
    finished.abort()
    await client.close()
  }
}
