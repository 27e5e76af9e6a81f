import { resolve } from 'node:path'
import type { SubmitReply } from '../../aem/index.ts'
import type { Plain } from '../../overlay/index.ts'
import type { Api } from './api.ts'
import { requireExactNumbers } from './exact-numbers.ts'
import { JobHandle } from './job-handle.ts'

type Fields = { readonly [name: string]: Plain }
type Dependency = JobHandle | string | Fields

/** Sizes are bytes or text such as `8GiB`, and durations are seconds or text such as `2h`. */
export interface RunOptions {
  readonly name?: string
  readonly where?: string
  readonly nodes?: number
  readonly cores?: number
  readonly memory?: number | string
  readonly gpus?: number | Fields
  readonly env?: Readonly<Record<string, string>>
  readonly after?: Dependency | readonly Dependency[]
  readonly labels?: Readonly<Record<string, string>>
  readonly limits?: Fields
  readonly stage?: Fields
  /** The time limit. */
  readonly time?: number | string
  /** Runs the job in `directory`, or in a copy of it. */
  readonly here?: boolean | 'copy'
  /** Files, directories and patterns to send, relative to `directory`. */
  readonly inputs?: readonly string[]
  /** Patterns of the files that `download` fetches by default. */
  readonly outputs?: readonly string[]
  /** Puts each element's results in `results/ITEM` in the folder, instead of merging them. */
  readonly results?: string
  /** Default: the current directory. */
  readonly directory?: string
  /** The contents of further input files, by their path in the sandbox. */
  readonly files?: Readonly<Record<string, string | Uint8Array>>
  readonly secrets?: Readonly<Record<string, string>>
  /** Makes a retry return the same job instead of creating another. */
  readonly key?: string
  /** Allows sending a home directory, or more than 1 GiB. */
  readonly yes?: boolean
  /** Leaves out the results of earlier jobs that Git ignores. */
  readonly fresh?: boolean
  /** Any other field of a job file, in camel case. */
  readonly [field: string]: unknown
}

/** Submits a command, and returns as soon as the job is stored. */
export async function run(api: Api, command: string | readonly string[], options: RunOptions = {}): Promise<JobHandle> {
  const {
    time,
    here,
    inputs,
    outputs,
    results,
    after,
    directory = '.',
    files = {},
    secrets,
    key,
    yes,
    fresh,
    ...others
  } = options
  const { stage: given = {}, limits, labels } = others
  const stage = { ...given, here: here ?? given['here'], in: inputs ?? given['in'], out: outputs ?? given['out'] }
  const job = {
    ...Object.fromEntries(Object.entries(others).map(([name, value]) => [kebabCase(name), value])),
    run: command,
    stage,
    ...(results !== undefined && {
      stage: { ...stage, here: 'copy' },
      labels: { ...labels, 'roost/results': results },
    }),
    ...(time !== undefined && { limits: { ...limits, time } }),
    ...(after !== undefined && { after: [after].flat().map((one) => (one instanceof JobHandle ? one.id : one)) }),
  }
  requireExactNumbers(job)
  const inline = Object.entries(files).map(([name, data]) => [name, { base64: Buffer.from(data).toString('base64') }])
  const body = { job, directory: resolve(directory), files: Object.fromEntries(inline), secrets, key, yes, fresh }
  const { id, warnings } = await api.json<SubmitReply>('/jobs', { body })
  return new JobHandle(api, id, { warnings })
}

function kebabCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
}
