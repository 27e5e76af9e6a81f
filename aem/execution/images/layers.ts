import { readFile, stat } from 'node:fs/promises'
import { z } from 'zod'
import { resolveWithin } from '../../disk/index.ts'
import { unusable, type Image } from './image.ts'

/** An image as archives that lie over each other, the lowest first. */
export interface Layers {
  readonly files: readonly string[]
  /** The digest of each decompressed layer, as `sha256:HEX`, if the image's configuration lists them. */
  readonly diffIds?: readonly string[] | undefined
  readonly env: Image['env']
}

/** What registries take of a manifest at least (OCI distribution specification 1.1); few take more. */
const DOCUMENT_BYTES_MAX = 4 * 1024 ** 2
/** No tool makes more: what file systems lay over each other is bounded, too. */
const LAYERS_COUNT_MAX = 500
/** An index may name others. */
const INDEX_DEPTH_MAX = 3

const descriptor = z.object({
  digest: z.string().regex(/^[a-z0-9]+:[0-9a-f]+$/),
  platform: z.object({ os: z.string(), architecture: z.string(), variant: z.string().nullish() }).optional(),
})
const layers = <Item extends z.ZodType>(item: Item): z.ZodArray<Item> => z.array(item).min(1).max(LAYERS_COUNT_MAX)
const indexSchema = z.object({ manifests: z.array(descriptor) })
const manifestSchema = z.object({ config: descriptor, layers: layers(descriptor) })
const configSchema = z.object({
  config: z.object({ Env: z.array(z.string()).nullish() }).nullish(),
  rootfs: z.object({ diff_ids: z.array(z.string().regex(/^sha(256|512):[0-9a-f]+$/)).nullish() }).nullish(),
})
const dockerSchema = z.tuple([z.object({ Config: z.string(), Layers: layers(z.string()) })])
const bundleSchema = z.object({
  root: z.object({ path: z.string() }).nullish(),
  process: z.object({ env: z.array(z.string()).nullish() }).nullish(),
})

/** This machine's, as images name it. */
const ARCHITECTURE = { x64: 'amd64', ia32: '386' }[process.arch as string] ?? process.arch

/**
 * Reads an OCI image layout (image specification 1.1, image-layout.md), which skopeo and buildah write, or what `docker save` and `podman save` put into their
 * archives. Undefined where the directory is neither; `UNIT_FAILED` where it is one that cannot be used. No link is followed that leads out of it.
 */
export async function readLayers(directory: string, image: string): Promise<Layers | undefined> {
  const files = new ImageFiles(directory, image)
  if (await files.has('oci-layout')) {
    const manifest = await manifestIn(files, 'index.json')
    const { config, layers: parts } = await files.read(manifest, manifestSchema)
    return files.layers({ config: pathOf(config), layers: parts.map(pathOf) })
  }
  if (!(await files.has('manifest.json'))) return undefined
  const [{ Config: config, Layers: parts }] = await files.read('manifest.json', dockerSchema)
  return files.layers({ config, layers: parts })
}

/** A directory that is seen as it is: a root itself, or an OCI bundle (runtime specification 1.1, bundle.md) that has one. */
export async function readTree(directory: string, image: string): Promise<Image> {
  const files = new ImageFiles(directory, image)
  const bundle = await files.read('config.json', bundleSchema).catch(async (thrown: unknown) => {
    if ((await files.has('config.json')) && (await files.has('rootfs'))) throw thrown
  })
  // A root may have a file of that name, too.
  const root = bundle?.root?.path ?? (bundle && (await files.has('rootfs')) ? 'rootfs' : undefined)
  if (root === undefined) return { root: directory, env: {} }
  return { root: await files.find(root), env: variablesOf(bundle!.process?.env) }
}

class ImageFiles {
  readonly #directory: string
  readonly #image: string

  constructor(directory: string, image: string) {
    this.#directory = directory
    this.#image = image
  }

  async has(name: string): Promise<boolean> {
    return (await resolveWithin(this.#directory, name)) !== undefined
  }

  async find(name: string): Promise<string> {
    const file = await resolveWithin(this.#directory, name)
    if (file === undefined) throw unusable(this.#image, `${name} is missing in it; make it anew`)
    return file
  }

  /** To open a pipe would wait for ever. */
  async file(name: string): Promise<string> {
    const file = await this.find(name)
    if (!(await stat(file)).isFile()) throw unusable(this.#image, `${name} in it is no file`)
    return file
  }

  async read<Schema extends z.ZodType>(name: string, schema: Schema): Promise<z.infer<Schema>> {
    const file = await this.file(name)
    try {
      if ((await stat(file)).size > DOCUMENT_BYTES_MAX) throw new Error(`more than ${DOCUMENT_BYTES_MAX} bytes`)
      return schema.parse(JSON.parse(await readFile(file, 'utf8')))
    } catch (cause) {
      throw unusable(this.#image, `${name} in it says nothing that is understood here; make it anew`, cause)
    }
  }

  async layers(names: { config: string; layers: readonly string[] }): Promise<Layers> {
    const { config, rootfs } = await this.read(names.config, configSchema)
    const diffIds = rootfs?.diff_ids ?? undefined
    if (diffIds && diffIds.length !== names.layers.length)
      throw this.unusable(`it has ${names.layers.length} layers but ${diffIds.length} diff_ids; export the image again`)
    const files: string[] = []
    for (const name of names.layers) files.push(await this.file(name))
    return { files, diffIds, env: variablesOf(config?.Env) }
  }

  unusable(why: string): Error {
    return unusable(this.#image, why)
  }
}

/** The one manifest for this machine to which an index leads. */
async function manifestIn(files: ImageFiles, index: string, depth = 1): Promise<string> {
  const { manifests } = await files.read(index, indexSchema)
  // The lowest variant (amd64 before amd64/v2) runs on every processor that a higher one runs on.
  const [only, ...others] = manifests
    .filter(({ platform }) => isForHere(platform))
    .toSorted((one, other) => variantOf(one) - variantOf(other))
  if (only === undefined) throw files.unusable(`it is for other machines than this one, which is linux/${ARCHITECTURE}`)
  if (others.some((other) => variantOf(other) === variantOf(only) && other.digest !== only.digest))
    throw files.unusable('it holds several images; make one of each')
  const path = pathOf(only)
  const isIndex = 'manifests' in (await files.read(path, z.looseObject({})))
  return isIndex && depth < INDEX_DEPTH_MAX ? manifestIn(files, path, depth + 1) : path
}

function pathOf({ digest }: z.infer<typeof descriptor>): string {
  return `blobs/${digest.replace(':', '/')}`
}

/** Returns the instruction set level: 2 for `v2`, and 0 if the manifest names none. */
function variantOf({ platform }: z.infer<typeof descriptor>): number {
  return Number(/\d+(\.\d+)?/.exec(platform?.variant ?? '')?.[0] ?? 0)
}

function isForHere(platform: z.infer<typeof descriptor>['platform']): boolean {
  return platform === undefined || (platform.os === 'linux' && platform.architecture === ARCHITECTURE)
}

/** What a job could set, too. */
function variablesOf(entries: readonly string[] | null | undefined): Record<string, string> {
  const variables = (entries ?? []).map((entry) => /^(?!ROOST_)([A-Za-z_][A-Za-z0-9_]*)=(.*)$/s.exec(entry))
  return Object.fromEntries(variables.flatMap((found) => (found ? [[found[1]!, found[2]!]] : [])))
}
