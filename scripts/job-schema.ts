// The JSON Schema of job files, for editors: node scripts/job-schema.ts [--write]
// It has the fields, their kinds and what they mean. What is right is decided by `readDescription`, which a test holds it to.
import { writeFileSync } from 'node:fs'
import { z } from 'zod'
import { NODES_MAX } from '../aem/protocol/base/shapes.ts'
import { CORES_MAX, NAME_CHARS_MAX, PRIORITY_MAX, PROCESSES_MAX } from '../aem/protocol/spec/description.ts'
import { EXIT_CODE_MAX, NODE_LOSS_CHOICES, RETRIES_COUNT_MAX } from '../aem/protocol/spec/retry.ts'

const text = z.string()
const texts = z.array(text)
const count = (max: number, min = 1) => z.int().min(min).max(max)
const either = (...kinds: z.ZodType[]) => z.union(kinds)
const table = <Fields extends z.core.$ZodLooseShape>(fields: Fields) => z.strictObject(fields).partial()
const scalars = z.record(text, either(text, z.number(), z.boolean(), z.null()))
const size = (what: string) => either(text, z.number()).describe(`${what}: bytes, or such as 512MB, 8GiB.`)
const duration = (what: string) => either(text, z.number()).describe(`${what}: seconds, or such as 90m, 1h30m.`)

const condition = either(text, table({ job: text, on: z.enum(['done', 'failed', 'any']) }).required({ job: true }))
const arrangement = {
  spread: either(text, table({ by: text, min: count(NODES_MAX) }).required({ by: true })).describe(
    'An attribute, such as Site, in which its nodes are to differ.',
  ),
  pack: either(text, table({ by: text, max: count(NODES_MAX) }).required({ by: true })).describe(
    'An attribute in which its nodes are to be alike.',
  ),
}

const job = table({
  name: text.max(NAME_CHARS_MAX).describe('For people; the first word of `run` without it.'),
  run: either(text, texts).describe('Text for /bin/sh -c, or a program and its arguments.'),
  where: text.describe('Only nodes for which this is true: Cores >= 8 && Memory >= 16GiB'),
  rank: text.describe('An expression; nodes for which it is higher come first.'),
  nodes: count(NODES_MAX).describe('Units, one a node, that start together or not at all.'),
  ...arrangement,
  array: either(text, z.array(either(text, z.number()))).describe(
    'Runs once for each index: 1-100, or 1-100%5 for five at a time.',
  ),
  after: either(condition, z.array(condition)).describe('Names or ids of jobs that must have ended first.'),
  cores: count(CORES_MAX).describe('Promised to each unit.'),
  memory: size('Promised to each unit'),
  env: scalars.describe('Environment variables.'),
  labels: scalars.describe('Names and values to find it by.'),
  limits: table({
    time: duration('How long a unit may run'),
    memory: size('What a unit may use'),
    disk: size('What the sandbox of a unit may take'),
    processes: count(PROCESSES_MAX).describe('Processes and threads of a unit at one time.'),
  }),
  isolate: either(z.boolean(), table({ network: z.boolean() })).describe(
    'Its units see only the system and their sandbox.',
  ),
  container: text.describe('An image that nodes offer, or a file that `stage` names.'),
  stage: table({
    in: texts.describe('Files of yours that every unit finds in its sandbox.'),
    from: z
      .record(text, either(text, table({ url: text, sha256: text }).required({ url: true })))
      .describe('Files that each node fetches: https://..., VOLUME:/PATH or job:JOB/PATH.'),
    out: texts.describe('Patterns of files that can be fetched afterwards.'),
    to: text.describe('A new directory of a volume in which they appear: home:/results/{job}'),
  }),
  workdir: text.describe('A directory of the sandbox to start in.'),
  retry: table({
    'node-loss': count(RETRIES_COUNT_MAX, 0).describe('How often it may begin anew after it lost a node.'),
    exit: count(RETRIES_COUNT_MAX, 0).describe('How often after a unit failed.'),
    codes: z.array(count(EXIT_CODE_MAX)).min(1).max(EXIT_CODE_MAX).describe('Only after these exit codes.'),
  }),
  'on-node-loss': z.enum(NODE_LOSS_CHOICES).describe('Whether it begins anew elsewhere, or waits for the node.'),
  checkpoint: either(
    z.boolean(),
    table({
      every: duration('Between two checkpoints'),
      signal: text.describe('Tells the program to write its state: USR1.'),
      within: duration('How long it then has'),
      with: text.describe('What saves its processes: dmtcp or criu.'),
      from: text.describe('A checkpoint of another job to begin with: ID/NUMBER.'),
    }),
  ).describe('Its program can go on in a sandbox that it has left.'),
  priority: count(PRIORITY_MAX, -PRIORITY_MAX).describe('A higher one comes first.'),
  reservation: text.describe('The id or name of a reservation to run in.'),
  reserve: table({
    from: either(text, z.number()).describe('A time in UTC: 2026-11-22T08:00Z'),
    for: duration('How long'),
    ...arrangement,
  })
    .required({ from: true, for: true })
    .describe('Makes it a reservation, which runs nothing.'),
  attach: z
    .strictObject({ pid: count(PROCESSES_MAX), begun: text })
    .describe('A process that runs already, as `roost attach` writes it.'),
  alerts: z.record(text, text).describe('Events that its units send when an expression becomes true, or changes.'),
  notify: table({
    mail: text.describe('An address.'),
    web: text.describe('A URL that gets a POST of JSON.'),
    on: texts.describe('begin, end, fail, or names of events.'),
  }),
  sample: duration('How often what its units use goes into its log'),
  'queue-timeout': duration('How long it may look for nodes'),
}).meta({ id: 'job' })

/** Draft 7, which all editors know. */
export const jobSchema = z.toJSONSchema(
  either(job, z.strictObject({ jobs: z.array(job).min(1) })).meta({ title: 'A job file of roost' }),
  { target: 'draft-7' },
)

if (import.meta.main) {
  const json = `${JSON.stringify(jobSchema, undefined, 2)}\n`
  if (process.argv.includes('--write')) writeFileSync(new URL('../docs/job.schema.json', import.meta.url), json)
  else process.stdout.write(json)
}
