import { z } from 'zod'
import {
  CORES_MAX,
  DEPENDENCY_TYPES,
  EXIT_CODE_MAX,
  GPUS_MAX,
  NAME_CHARS_MAX,
  NODES_MAX,
  NODE_LOSS_CHOICES,
  PRIORITY_MAX,
  PROCESSES_MAX,
  RETRIES_COUNT_MAX,
  TASKS_MAX,
} from '../../protocol/index.ts'

const text = z.string()
const texts = z.array(text)
const count = (max: number, min = 1) => z.int().min(min).max(max)
const either = (...kinds: z.ZodType[]) => z.union(kinds)
const table = <Fields extends z.core.$ZodLooseShape>(fields: Fields) => z.strictObject(fields).partial()
const scalars = z.record(text, either(text, z.number(), z.boolean(), z.null()))
const size = (what: string) => either(text, z.number()).describe(`${what}, in bytes or with a unit (512MB, 8GiB).`)
const duration = (what: string) => either(text, z.number()).describe(`${what}, in seconds or with a unit (90m, 1h30m).`)

const condition = either(
  text,
  table({ job: text, delay: duration('Additional wait').optional(), on: z.enum(DEPENDENCY_TYPES) }).required({
    job: true,
  }),
)
const arrangement = {
  spread: either(text, table({ by: text, min: count(NODES_MAX) }).required({ by: true })).describe(
    'Spread the units over nodes with different values of this attribute, such as Site.',
  ),
  pack: either(text, table({ by: text, max: count(NODES_MAX) }).required({ by: true })).describe(
    'Pack the units onto nodes with the same value of this attribute.',
  ),
}

/**
 * Describes one job, for editors and for the OpenAPI document. The job parser decides what is valid; a test checks that
 * both have the same fields.
 */
export const jobFileSchema = table({
  name: text.max(NAME_CHARS_MAX).describe('Display name. Default: the first word of `run`.'),
  run: either(text, texts).describe('A command for /bin/sh -c, or a list of a program and its arguments.'),
  where: text.describe('An expression that nodes must satisfy, such as Cores >= 8 && Memory >= 16GiB.'),
  rank: text.describe('A numeric expression. Nodes with a higher value are preferred.'),
  nodes: count(NODES_MAX).describe('Number of units, one per node. They start together or not at all. Default: 1.'),
  ...arrangement,
  array: either(text, z.array(either(text, z.number()))).describe(
    'Run the job once per index, such as 1-100, or 1-100%5 for five at a time.',
  ),
  only: either(text, z.int(), z.array(either(text, z.number()))).describe('Run only these elements of the array.'),
  each: either(text, texts, table({ files: either(text, texts), lines: text, arguments: z.int().min(0) })).describe(
    'Run once per matching file, or per line of a file. {} in `run` stands for the item.',
  ),
  interactive: table({ input: z.boolean(), terminal: z.boolean(), ports: texts }).describe(
    'Set by `roost run` for -i, -t and --port.',
  ),
  after: either(condition, z.array(condition)).describe('Names or ids of jobs that must finish first.'),
  'after-mode': z.enum(['all', 'any']).describe('Whether all dependencies are required (default), or any one.'),
  singleton: z.boolean().describe('Wait for your earlier jobs of the same name.'),
  hold: z.boolean().describe('Submit the job on hold.'),
  begin: text.describe('The earliest start, in UTC.'),
  deadline: text.describe('Do not start the job unless its time limit ends by this time, in UTC.'),
  cores: count(CORES_MAX).describe('Cores allocated to each unit. Default: 1.'),
  memory: size('Memory allocated to each unit'),
  gpus: either(
    count(GPUS_MAX, 0),
    table({
      count: count(GPUS_MAX, 0).describe('Number of devices. Default: 1.'),
      memory: size('Memory allocated on each device, which other jobs may then share'),
      'min-memory': size('Least total memory of each device'),
      model: either(text, z.number()).describe(
        'Words from the device name, such as a100 or rtx_3090. Commas separate alternatives.',
      ),
    }),
  ).describe('GPUs allocated to each unit.'),
  exclusive: z.boolean().describe('Give each unit a whole node.'),
  env: scalars.describe('Environment variables.'),
  labels: scalars.describe('Names and values for filtering with `roost ps --label`.'),
  limits: table({
    time: duration('Maximum run time of each unit'),
    memory: size('Maximum memory of each unit'),
    disk: size('Maximum size of each sandbox'),
    processes: count(PROCESSES_MAX).describe('Maximum number of processes and threads in each unit.'),
  }),
  isolate: either(z.boolean(), table({ network: z.boolean() })).describe(
    'Restrict each unit to its sandbox and the read-only system directories.',
  ),
  'env-from': z
    .union([text, z.strictObject({ file: text, variables: z.array(text).optional(), sha256: text.optional() })])
    .describe('A requirements.txt, pyproject.toml or environment.yml from which nodes build the environment.'),
  volumes: texts.describe('Volumes that the job may read and write through its socket.'),
  secrets: z.union([text, z.array(text)]).describe('Names of environment variables to pass as secrets.'),
  container: text.describe('Container image: docker://NAME:TAG, a name that nodes offer, or a staged file.'),
  mounts: either(
    text,
    z.array(either(text, table({ from: text, at: text, 'read-only': z.boolean() }).required({ from: true }))),
  ).describe('Volumes to mount in each unit, as VOLUME:/PATH[=DIR][:ro].'),
  stage: table({
    here: either(z.boolean(), z.literal('copy')).describe('Run in the submit directory, or in a copy of it.'),
    directory: text.describe('Absolute path of the submit directory. Default: the current directory.'),
    snapshot: table({ sha256: text, files: z.int().min(0), bytes: z.int().min(0) })
      .required()
      .describe('The stored folder. Set by roost at submission.'),
    shared: table({ name: text, user: text })
      .required()
      .describe('The shared file system. Set by roost at submission.'),
    mounted: z.boolean().describe('The submit directory is in one of the mounts. Set by roost at submission.'),
    in: texts.describe('Local files, directories and patterns to copy into each sandbox.'),
    from: z
      .record(text, either(text, table({ url: text, sha256: text }).required({ url: true })))
      .describe('Files that each node fetches: an https:, sftp: or file: URL, VOLUME:/PATH or job:JOB/PATH.'),
    out: texts.describe('Patterns of the files that `roost get` fetches by default.'),
    results: texts.describe(
      'Full ids of the jobs whose results each sandbox starts with. Set by roost for job chains.',
    ),
    to: text.describe('A new volume directory or a URL for the output files, such as home:/results/{job}.'),
    upload: z.record(text, either(text, texts)).describe('Output files and the URLs or volume paths to copy them to.'),
    logins: z
      .record(text, table({ user: text, secret: text, 'host-keys': texts }).required({ secret: true }))
      .describe('Logins by HOST or HOST:PORT. The secret names a variable with a password or SSH key.'),
    parameters: z.record(text, texts).describe('For each {NAME} in `from` and `upload`, one value per array element.'),
  }),
  tasks: either(
    count(TASKS_MAX),
    table({
      count: count(TASKS_MAX).describe('Number of tasks on all nodes together.'),
      'per-node': count(TASKS_MAX).describe('Most tasks on one node.'),
      cores: count(TASKS_MAX).describe('Cores of each task. Default: 1.'),
      gpus: count(TASKS_MAX).describe('GPUs of each task.'),
    }),
  ).describe('Run the command once, on the first node. It starts these tasks with srun or mpirun.'),
  modules: either(texts, table({ need: texts }), z.literal('ignore')).describe(
    'Environment modules to load. The job runs on nodes that have them.',
  ),
  grace: duration('Time between TERM and KILL when the job is stopped'),
  signal: either(
    text,
    z.int(),
    table({
      name: either(text, z.int()),
      before: duration('Time before the limit'),
      to: z.enum(['script', 'tasks']),
    }).required({ name: true }),
  ).describe('A signal that is sent before the time limit, such as USR1@60.'),
  overlay: z
    .strictObject({
      directories: z.array(text),
      files: z.array(text),
      workdir: text,
      stdin: text,
      stdout: text,
      stderr: text,
    })
    .partial()
    .describe("Merges the sandbox's directory `rootfs` into the container's root. All paths are absolute."),
  workdir: text.describe('Working directory, relative to the sandbox.'),
  retry: table({
    'node-loss': count(RETRIES_COUNT_MAX, 0).describe('Number of retries after losing a node. Default: 3.'),
    exit: count(RETRIES_COUNT_MAX, 0).describe('Number of retries after a unit fails. Default: 0.'),
    codes: z.array(count(EXIT_CODE_MAX)).min(1).max(EXIT_CODE_MAX).describe('Retry only after these exit codes.'),
  }),
  'on-node-loss': z
    .enum(NODE_LOSS_CHOICES)
    .describe('Whether to rerun the job elsewhere (default) or wait for a lost node.'),
  checkpoint: either(
    z.boolean(),
    table({
      every: duration('Interval between checkpoints'),
      signal: text.describe('The signal that asks the program to save its state, such as USR1.'),
      within: duration('Time allowed for saving after the signal'),
      with: text.describe('Process checkpointing tool: dmtcp or criu.'),
      from: text.describe('Start from a checkpoint of another job, given as ID/NUMBER.'),
    }),
  ).describe('Enable checkpoints. The program must be able to resume from the files in its sandbox.'),
  priority: count(PRIORITY_MAX, -PRIORITY_MAX).describe('Jobs with a higher priority start first. Default: 0.'),
  reservation: text.describe('The id or name of a reservation to run in.'),
  reserve: table({
    from: either(text, z.number()).describe('Start time in UTC, such as 2026-11-22T08:00Z.'),
    for: duration('Length of the reservation'),
    ...arrangement,
  })
    .required({ from: true, for: true })
    .describe('Reserve nodes instead of running a command.'),
  attach: z
    .strictObject({ pid: count(PROCESSES_MAX), begun: text })
    .describe('Adopt a running process. `roost attach` sets this field.'),
  alerts: z
    .record(text, text)
    .describe('Event names and expressions. An event is sent when its expression becomes true or changes value.'),
  notify: table({
    mail: text.describe('Email address to notify.'),
    web: text.describe('Webhook URL that receives a JSON POST.'),
    on: texts.describe('When to notify: begin, end (default), fail, or custom event names.'),
  }),
  sample: duration('Interval for logging resource use'),
  'queue-timeout': duration('Maximum time to wait for nodes'),
})
