import type { Origin } from '../../draft.ts'
import type { NodeSelection } from './node-selection.ts'
import { invalid, slurmBytes, unsupported, type Options } from './options.ts'

/** The GPUs that a script asks for, in each of the ways that sbatch has. */
export interface GpuOptions {
  total?: number
  perNode?: number
  perSocket?: number
  perTask?: number
  model?: string
  minMemoryBytes?: number
  origin?: Origin
}

const SCOPES = {
  gpus: 'total',
  'gpus-per-node': 'perNode',
  'gpus-per-socket': 'perSocket',
  'gpus-per-task': 'perTask',
} as const

/** Names that sites give to local scratch space and to GPU memory. */
const SCRATCH_NAMES = /scratch|tmp|nvme|ssd|disk/i
const GPU_MEMORY_NAMES = /^(gpu_?mem|vram)$/i

/** Reads the GPU options, `--gres` and `--tres-per-task`. Any other resource becomes a condition on a node label. */
export function readGenericResources(options: Options, selection: NodeSelection): GpuOptions {
  const gpus: GpuOptions = {}
  const addGpus = (scope: (typeof SCOPES)[keyof typeof SCOPES], parts: string[], origin: Origin): void => {
    const count = /^\d{1,6}$/.test(parts.at(-1) ?? '') ? Number(parts.pop()) : 1
    const [model, ...others] = parts
    if (others.length > 0 || !/^[\w.-]*$/.test(model ?? ''))
      throw invalid('expected a GPU count such as `2` or `a100:2`')
    if (model && model !== (gpus.model ?? model)) throw unsupported('a job cannot combine GPU models; request one')
    Object.assign(gpus, { [scope]: count, origin }, model && { model })
  }
  for (const [option, scope] of [
    ['gres', 'perNode'],
    ['tres-per-task', 'perTask'],
  ] as const)
    options.with(option, ({ value, origin }) => {
      for (const entry of value.split(',').filter((one) => !/^(none)?$/i.test(one))) {
        const [name = '', ...parts] = entry.replace(/^gres[/:]/, '').split(/[:=]/)
        const amount = parts.at(-1) ?? '1'
        if (name === 'gpu') addGpus(scope, parts, origin)
        else if (name === 'cpu' && scope === 'perTask') options.set('cpus-per-task', { value: amount, origin })
        else if (GPU_MEMORY_NAMES.test(name)) gpus.minMemoryBytes = slurmBytes(amount)
        else if (SCRATCH_NAMES.test(name))
          options.draft.note(origin, `${name} is not allocated; use $TMPDIR for scratch files`)
        else if (name === 'mps' || name === 'shard') {
          addGpus('perNode', [], origin)
          options.draft.note(origin, 'the job gets a whole GPU; share one with --gpu-memory')
        } else if (/^[\w./-]+$/.test(name)) {
          selection.require(`'${name}' >= ${Number.parseInt(amount) || 1}`, origin)
          options.draft.note(
            origin,
            `the job needs nodes with a numeric label \`${name}\`, but that resource is not allocated`,
          )
        } else throw invalid('expected resources such as `gpu:2` or `gpu:a100:2`')
      }
    })
  for (const [option, scope] of Object.entries(SCOPES))
    options.with(option, ({ value, origin }) => {
      for (const entry of value.split(',')) addGpus(scope, entry.split(':'), origin)
    })
  return gpus
}
