import { existsSync, globSync, readFileSync, statSync } from 'node:fs'
import { normalize } from 'node:path'
import { z } from 'zod'
import { parseYaml } from '../../../lib/common/yaml/index.ts'
import type { UnitGpu } from '../../protocol/index.ts'
import { isLibrary, type DriverFiles } from './driver-files.ts'

/**
 * Reads Container Device Interface specifications (cncf-tags/container-device-interface), in which a GPU's vendor lists
 * the files of its driver. Hooks are never run, because they expect an OCI runtime and root. The links that NVIDIA's
 * hook would create are read from its arguments.
 */

/** In order of precedence: generated specifications override static ones. */
const DIRECTORIES = ['/var/run/cdi', '/etc/cdi']
const FILE_BYTES_MAX = 4 * 1024 ** 2
/** The device files that belong to one GPU or MIG instance. */
const OWN_DEVICE = { nvidia: /^\/dev\/(nvidia|nvidia-caps\/nvidia-cap)\d+$/, amd: /^\/dev\/dri\/renderD\d+$/ } as const

const path = z
  .string()
  .regex(/^\/[^\0\n]+$/, 'expected an absolute path')
  .transform((text) => normalize(text).replace(/(.)\/$/, '$1'))
const editsSchema = z.object({
  env: z.array(z.string().regex(/^\w+=[^\0]*$/, 'expected NAME=VALUE')).nullish(),
  deviceNodes: z.array(z.object({ path, hostPath: path.nullish() })).nullish(),
  mounts: z.array(z.object({ hostPath: z.string(), containerPath: path })).nullish(),
  hooks: z.array(z.object({ args: z.array(z.coerce.string()).nullish() })).nullish(),
  additionalGids: z.array(z.uint32()).nullish(),
})
const specSchema = z.object({
  kind: z.string(),
  devices: z.array(z.object({ name: z.coerce.string(), containerEdits: editsSchema.nullish() })),
  containerEdits: editsSchema.nullish(),
})

type Edits = z.infer<typeof editsSchema>
export type CdiSpec = z.infer<typeof specSchema> & { readonly file: string }

/** Returns the usable specifications for GPUs, and why each unusable one is ignored. */
export function readCdiSpecs(directories = DIRECTORIES): { specs: CdiSpec[]; problems: string[] } {
  const specs: CdiSpec[] = []
  const problems: string[] = []
  for (const file of directories.flatMap((directory) => globSync(`${directory}/*.{json,yaml}`).sort()))
    try {
      const spec = readSpec(file)
      if (spec) specs.push(spec)
    } catch (thrown) {
      const issue = thrown instanceof z.ZodError ? thrown.issues[0] : undefined
      const cause = issue ? `${issue.path.join('.')}: ${issue.message}` : (thrown as Error).message.split(/:?\n/)[0]
      problems.push(`${file} is ignored: ${cause}`)
    }
  return { specs, problems }
}

function readSpec(file: string): CdiSpec | undefined {
  const stats = statSync(file)
  if (!stats.isFile() || stats.size > FILE_BYTES_MAX) throw new Error('it is not a file of at most 4 MiB')
  const value = parseYaml(readFileSync(file, 'utf8')).toJS() as { readonly kind?: unknown } | null
  if (typeof value?.kind !== 'string') throw new Error('it has no `kind`')
  if (!/^(nvidia|amd)\.com\/gpu$/.test(value.kind)) return undefined
  const spec = specSchema.parse(value)
  // Library names contain the driver's version, so an update outdates the specification.
  const missing = spec.containerEdits?.mounts?.find(({ hostPath }) => isLibrary(hostPath) && !existsSync(hostPath))
  if (missing) throw new Error(`${missing.hostPath} does not exist`)
  return { ...spec, file }
}

/** Returns what the first specification that describes a GPU lists for it. */
export function cdiFilesOf(specs: readonly CdiSpec[], gpu: UnitGpu): DriverFiles | undefined {
  for (const spec of specs.filter(({ kind }) => kind === `${gpu.vendor}.com/gpu`)) {
    const entry = findEntry(spec, gpu)
    if (!entry) continue
    const edits = [spec.containerEdits ?? {}, entry.containerEdits ?? {}]
    const hooks = edits.flatMap((edit) => edit.hooks ?? []).map(({ args }) => args ?? [])
    return {
      devices: edits.flatMap(devicesIn).filter((device) => !isForeign(device.path, gpu)),
      files: edits
        .flatMap(({ mounts }) => mounts ?? [])
        .map(({ hostPath, containerPath }) => ({ source: hostPath, path: containerPath })),
      links: hooks.flatMap((words) => (words.includes('create-symlinks') ? splitEach(words, '::') : [])),
      env: splitEach(
        edits.flatMap(({ env }) => env ?? []),
        '=',
      ),
      groups: edits.flatMap(({ additionalGids }) => additionalGids ?? []),
    }
  }
  return undefined
}

/** Prefers device files to names, because cards may have been renumbered since the specification was written. */
function findEntry({ devices }: CdiSpec, gpu: UnitGpu): CdiSpec['devices'][number] | undefined {
  const pathsOf = (edits: Edits | null | undefined): string[] => devicesIn(edits ?? {}).map((device) => device.path)
  const candidates = devices.filter(({ containerEdits }) => !pathsOf(containerEdits).some((one) => isForeign(one, gpu)))
  return (
    candidates.find(({ containerEdits }) => gpu.files.every((file) => pathsOf(containerEdits).includes(file))) ??
    candidates.find(({ name }) => [gpu.selector, gpu.id.replace('.', ':').replace('amd', '')].includes(name)) ??
    // On WSL2, this is the only entry.
    candidates.find(({ name }) => name === 'all' && devices.length === 1)
  )
}

function isForeign(device: string, { vendor, files }: UnitGpu): boolean {
  return OWN_DEVICE[vendor].test(device) && !files.includes(device)
}

function devicesIn({ deviceNodes }: Edits): DriverFiles['devices'] {
  return (deviceNodes ?? []).map((node) => ({ source: node.hostPath ?? node.path, path: node.path }))
}

function splitEach(texts: readonly string[], separator: string): [string, string][] {
  return texts.flatMap((text): [string, string][] => {
    const at = text.indexOf(separator)
    return at === -1 ? [] : [[text.slice(0, at), text.slice(at + separator.length)]]
  })
}
