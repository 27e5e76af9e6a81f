import type { ReadOptions } from '../../job-text.ts'
import type { Batch } from '../batch.ts'
import { readLocalFile } from './node-selection.ts'
import { variableOf } from './option-table.ts'
import { invalid, slurmBytes, type Options } from './options.ts'

/** The options that Slurm repeats in variables, by the prefix of those variables. */
const ECHOED: Readonly<Record<string, string>> = {
  SLURM: `container container-id cpus-per-gpu distribution gpu-bind gpu-freq gpus gpus-per-node gpus-per-socket gpus-per-task
    network ntasks-per-core ntasks-per-gpu ntasks-per-socket profile threads-per-core tres-bind tres-per-task`,
  SLURM_JOB: 'account dependency licenses partition qos reservation',
  SBATCH: 'mem-bind',
}
const MEMORY_VARIABLES = {
  mem: 'SLURM_MEM_PER_NODE',
  'mem-per-cpu': 'SLURM_MEM_PER_CPU',
  'mem-per-gpu': 'SLURM_MEM_PER_GPU',
}
const MIB = 2 ** 20

/** Sets the `SLURM_` variables that are known at submission, from valid options. The node sets the others. */
export function setSlurmVariables(options: Options, { user, host }: ReadOptions): void {
  const valueOf = (name: string): string | undefined => options.get(name)?.value
  const set = (variable: string, value: string | false | undefined): void => {
    if (value) options.draft.setDefault(['env', variable], value)
  }
  for (const [prefix, names] of Object.entries(ECHOED))
    for (const name of names.split(/\s+/)) set(variableOf(prefix, name), valueOf(name))
  for (const [name, variable] of Object.entries(MEMORY_VARIABLES))
    options.with(name, ({ value }) => set(variable, String(Math.ceil(slurmBytes(value) / MIB))))
  set('SLURM_JOB_PARTITION', valueOf('partition')?.split(',')[0])
  set('SLURM_JOB_SEGMENT_SIZE', valueOf('segment'))
  set('SLURM_DIST_PLANESIZE', valueOf('distribution')?.match(/^plane=(\d+)/)?.[1])
  set('SLURM_OVERCOMMIT', options.has('overcommit') && '1')
  // Values are left out, because they may be secret.
  const exported = entriesOf(valueOf('export') ?? '')
    .map((entry) => entry.split('=')[0])
    .join(',')
  set('SLURM_EXPORT_ENV', exported.toUpperCase() !== 'ALL' && exported)
  set('SLURM_JOB_USER', user)
  set('SLURM_SUBMIT_HOST', host)
}

/** Reads `--export` and `--export-file`. Without them, the whole environment is exported. */
export function readExport(options: Options, invocation: ReadOptions): Batch['exported'] {
  const given = options.get('export') ?? options.get('export-file')
  const request = { all: !given, names: [] as string[], values: {} as Record<string, string> }
  const add = (entries: readonly string[]): void => {
    for (const entry of entries) {
      const [, name, value] = /^\s*([A-Za-z_]\w*)(?:=([^]*))?$/.exec(entry) ?? []
      if (name === undefined) throw invalid('expected ALL, NONE, or a list of NAME and NAME=VALUE')
      if (value !== undefined) request.values[name] = value
      else if (/^all$/i.test(name)) request.all = true
      else if (!/^(none|nil)$/i.test(name)) request.names.push(name)
    }
  }
  options.with('export-file', ({ value }) =>
    add(
      readLocalFile(/^\d+$/.test(value) ? `/dev/fd/${value}` : value, invocation)
        .split('\0')
        .filter(Boolean),
    ),
  )
  options.with('export', ({ value }) => add(entriesOf(value)))
  return { ...request, origin: given?.origin ?? { line: 1, column: 1, name: '--export' } }
}

/** Splits a list at the commas outside quotes. */
function entriesOf(list: string): string[] {
  return (list.match(/(?:"[^"]*"|'[^']*'|[^,])+/g) ?? []).map((entry) => entry.replace(/^(["'])([^]*)\1$/, '$2'))
}
