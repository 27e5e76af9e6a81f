import { posix } from 'node:path'
import { z } from 'zod'
import { RoostError } from '../../../overlay/index.ts'
import { overlayPathFault } from '../../protocol/index.ts'

/** The documents of GA4GH TES 1.1 (task_execution_service.openapi.yaml). Field names follow that schema. */

export const FINAL_STATES = ['COMPLETE', 'EXECUTOR_ERROR', 'SYSTEM_ERROR', 'CANCELED'] as const
export const STATES = [
  'UNKNOWN',
  'QUEUED',
  'INITIALIZING',
  'RUNNING',
  'PAUSED',
  'PREEMPTED',
  'CANCELING',
  ...FINAL_STATES,
] as const
export const BACKEND_PARAMETERS: readonly string[] = ['where', 'gpus', 'time', 'priority']

const EXECUTORS_COUNT_MAX = 64
const FILES_COUNT_MAX = 1_000
/** Fields that the server sets. Clients may send them back. */
const READ_ONLY: ReadonlySet<string> = new Set(['id', 'state', 'logs', 'creation_time'])

const text = z.string()
const pathExcept = (...exceptions: string[]): z.ZodString =>
  text.max(1_000).superRefine((given, context) => {
    const message = exceptions.includes(given) ? undefined : overlayPathFault(containerPath(given))
    if (message !== undefined) context.addIssue({ code: 'custom', message })
  })
const path = pathExcept()
const stream = pathExcept('', '/dev/null').optional()
const table = z.record(text, text)
const file = {
  name: text.optional(),
  description: text.optional(),
  path,
  type: z.enum(['FILE', 'DIRECTORY']).optional(),
}

const taskSchema = z.strictObject({
  name: text.optional(),
  description: text.optional(),
  inputs: z
    .array(
      z
        .strictObject({ ...file, url: text.optional(), content: text.optional(), streamable: z.boolean().optional() })
        .refine(({ url, content }) => url || content !== undefined, 'an input needs `url` or `content`'),
    )
    .max(FILES_COUNT_MAX)
    .optional(),
  outputs: z
    .array(z.strictObject({ ...file, url: text, path_prefix: text.optional() }))
    .max(FILES_COUNT_MAX)
    .optional(),
  resources: z
    .strictObject({
      cpu_cores: z.int().min(0),
      preemptible: z.boolean(),
      ram_gb: z.number().min(0).max(1e6),
      disk_gb: z.number().min(0).max(1e6),
      zones: z.array(text),
      backend_parameters: table,
      backend_parameters_strict: z.boolean(),
    })
    .partial()
    .optional(),
  executors: z
    .array(
      z.strictObject({
        image: text.min(1),
        command: z.array(text).min(1),
        workdir: pathExcept('', '/').optional(),
        stdin: stream,
        stdout: stream,
        stderr: stream,
        env: table.optional(),
        ignore_error: z.boolean().optional(),
      }),
    )
    .min(1)
    .max(EXECUTORS_COUNT_MAX),
  volumes: z.array(path).max(FILES_COUNT_MAX).optional(),
  tags: table.optional(),
})

export type Task = z.infer<typeof taskSchema>
export type Executor = Task['executors'][number]
export type Output = NonNullable<Task['outputs']>[number]
export type State = (typeof STATES)[number]

export interface ExecutorLog {
  readonly start_time: string
  readonly end_time: string
  readonly exit_code: number
  readonly stdout: string
  readonly stderr: string
}

/** A task and its progress, as it is stored. */
export interface TaskRecord {
  readonly id: string
  readonly task: Task
  readonly createdMs: number
  state: State
  /** The job of each executor that has been submitted. */
  readonly jobs: string[]
  /** Set while a job may exist that `jobs` lacks. */
  isSubmitting: boolean
  readonly log: {
    start_time?: string
    end_time?: string
    readonly logs: ExecutorLog[]
    outputs: { readonly url: string; readonly path: string; readonly size_bytes: string }[]
    readonly system_logs: string[]
  }
}

/** Validates a task. Unknown fields and backend parameters are dropped with a warning. Throws `USAGE`. */
export function parseTask(json: string): { readonly task: Task; readonly warnings: string[] } {
  const given = parseWithoutNulls(json)
  const warnings: string[] = []
  for (const issue of taskSchema.safeParse(given).error?.issues ?? []) {
    if (issue.code !== 'unrecognized_keys') throw invalidTask(issue.path.join('.') || 'task', issue.message)
    const holder = issue.path.reduce<object>((value, key) => Reflect.get(value, key), given as object)
    for (const key of issue.keys) {
      const name = [...issue.path, key].join('.')
      Reflect.deleteProperty(holder, key)
      if (!READ_ONLY.has(name)) warnings.push(`ignored the unknown field ${name}`)
    }
  }
  const { data: task, error } = taskSchema.safeParse(given)
  if (!task) throw invalidTask(error.issues[0]?.path.join('.') ?? 'task', error.issues[0]?.message ?? 'not valid')
  const { backend_parameters: parameters = {}, backend_parameters_strict: isStrict } = task.resources ?? {}
  for (const key of Object.keys(parameters).filter((one) => !BACKEND_PARAMETERS.includes(one.toLowerCase()))) {
    if (isStrict)
      throw invalidTask('resources.backend_parameters', `${key} is not one of ${BACKEND_PARAMETERS.join(', ')}`)
    warnings.push(`ignored the unsupported backend parameter ${key}`)
    delete parameters[key]
  }
  return { task, warnings }
}

/** Returns a task as the API shows it. */
export function viewOf({ id, state, task, createdMs, jobs, log }: TaskRecord, view: 'BASIC' | 'FULL'): object {
  const metadata = { jobs: jobs.join(' ') }
  const full = { id, state, ...task, creation_time: new Date(createdMs).toISOString(), logs: [{ ...log, metadata }] }
  if (view === 'FULL') return full
  const logs = log.logs.map((one) => ({ ...one, stdout: undefined, stderr: undefined }))
  const inputs = task.inputs?.map((input) => ({ ...input, content: undefined }))
  return { ...full, inputs, logs: [{ ...log, metadata, logs, system_logs: undefined }] }
}

/** Normalises a path in the container, and removes any trailing slash. */
export function containerPath(given: string): string {
  return posix.normalize(given).replace(/(?<=.)\/$/s, '')
}

export function invalidTask(field: string, problem: string): RoostError {
  return new RoostError('USAGE', `${field}: ${problem}`, { hint: 'see docs/reference/formats.md#tes' })
}

/** Generated clients send null for a field that is not set. */
function parseWithoutNulls(json: string): unknown {
  try {
    return JSON.parse(json, (_, value: unknown) => value ?? undefined)
  } catch (cause) {
    throw invalidTask('task', `not valid JSON: ${(cause as Error).message}`)
  }
}
