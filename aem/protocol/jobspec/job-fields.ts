import { parseBytes } from '../../../overlay/index.ts'
import { NODES_MAX } from '../base/index.ts'
import { readAlerts } from './alerts.ts'
import { readArrangement } from './arrangement.ts'
import { readArraySubset, readEach } from './arrays/index.ts'
import { ATTACHED_RETRIES, readAttached } from './attached.ts'
import {
  arrayOf,
  readContainer,
  readEnv,
  readIsolation,
  readLabels,
  readLimits,
  readRun,
  readSample,
  readStage,
  readTime,
  type Stage,
} from './basic-fields.ts'
import { defaultNameOf } from './default-name.ts'
import { readCheckpointPlan } from './checkpoint-plan.ts'
import { DEPENDENCY_TYPES, readAfter, type Dependency } from './dependencies.ts'
import { valueTypes, type FieldReader, type ValueType } from './fields/index.ts'
import { GPUS_MAX, readGpus } from './gpus.ts'
import {
  CORES_MAX,
  EXPRESSION_CHARS_MAX,
  NAME_CHARS_MAX,
  PATH_CHARS_MAX,
  PRIORITY_MAX,
  PROCESSES_MAX,
} from './limits.ts'
import { readNotify } from './notify.ts'
import { readReserve, RESERVE_TRY_MS, readAllow } from './reserve.ts'
import {
  EXIT_CODE_MAX,
  NODE_LOSS_CHOICES,
  readNodeLossChoice,
  readRetries,
  RETRIES_COUNT_MAX,
  type Retries,
} from './retry.ts'
import {
  readBackground,
  readEnvFrom,
  readGrace,
  readInteractive,
  readModules,
  readOverlay,
  readSecretNames,
  readTasks,
  readWarningSignal,
  TASKS_MAX,
} from './runtime/index.ts'
import { readMounts, readOpenVolumes } from './staging/index.ts'
import { readAfterMode, readDeadline, readInstant } from './start-conditions.ts'
import { readResume } from './resume.ts'
import { CHILDREN_MAX, readChildren, readParent } from './children.ts'
import { HEALTH_RETRIES_MAX, PORT_MAX, readService } from './service.ts'
import { readQueue } from './queue.ts'

/** One field of a parsed job description. */
export interface JobField {
  /** The keys that set it in a job file, as editors see them. `read` decides what is valid. */
  readonly file: Readonly<Record<string, ValueType>>
  /** Validates those keys and returns the value, or undefined to leave the field out. */
  read(job: FieldReader, earlier: EarlierFields): unknown
  /** The value, as the HTTP API returns it. */
  readonly parsed: ValueType
}

/** The fields that others depend on. A field sees only those above it in the table. */
interface EarlierFields {
  readonly attached?: unknown
  readonly reserve?: unknown
  readonly run: string | readonly string[]
  readonly after?: readonly Dependency[]
  readonly nodes: number
  readonly stage: Stage
  readonly container?: string
}

const { text, verbatim, number, integer, boolean } = valueTypes
const { count, literal, choice, either, list, frozenList, map, table, doc } = valueTypes
const texts = list(text)
const natural = { ...integer, min: 0 }
const jobId = { ...text, charsMax: 34 }
const scalars = map(either(verbatim, number, boolean, { kind: 'null' }))
const exitCodes: ValueType = { kind: 'list', item: count(EXIT_CODE_MAX), length: { min: 1, max: EXIT_CODE_MAX } }
const size = (what: string): ValueType => doc(either(text, number), `${what}, in bytes or with a unit (512MB, 8GiB).`)
const duration = (what: string): ValueType =>
  doc(either(text, number), `${what}, in seconds or with a unit (90m, 1h30m).`)
const condition = either(
  verbatim,
  table({ job: verbatim, delay: duration('Additional wait'), on: choice(DEPENDENCY_TYPES) }, 'job'),
)
const arrangement = {
  spread: doc(
    either(text, table({ by: text, min: count(NODES_MAX) }, 'by')),
    'Spread the units over nodes with different values of this attribute, such as Site.',
  ),
  pack: doc(
    either(text, table({ by: text, max: count(NODES_MAX) }, 'by')),
    'Pack the units onto nodes with the same value of this attribute.',
  ),
}
const parent = table({ job: jobId, node: text, cores: integer, trusted: literal(true) }, 'job', 'node')
const places = { spread: text, pack: text, placesMin: integer, placesMax: integer }

/**
 * Every field of a job, in the order in which they are read. The parser, the `JobDescription` type, docs/job.schema.json
 * and the OpenAPI schemas all come from this table.
 */
export const JOB_FIELDS = {
  /** Set if the job's only unit is an existing process. */
  attached: {
    file: {
      attach: doc(
        table({ pid: count(PROCESSES_MAX), begun: verbatim }, 'pid', 'begun'),
        'Adopt a running process. `roost job attach` sets this field.',
      ),
    },
    read: readAttached,
    parsed: table({ pid: integer, begun: text }, 'pid', 'begun'),
  },
  /** Set if this is a reservation of resources for later jobs. */
  reserve: {
    file: {
      reserve: doc(
        table(
          {
            from: doc(either(text, number), 'Start time, written like begin.'),
            for: duration('Length of the reservation'),
            ...arrangement,
          },
          'from',
          'for',
        ),
        'Reserve nodes instead of running a command.',
      ),
    },
    read: readReserve,
    parsed: table({ fromMs: number, untilMs: number, ...places }, 'fromMs', 'untilMs'),
  },
  /** A command for bash, or a program with its arguments. Empty for reservations and attached processes. */
  run: {
    file: {
      run: doc(either(verbatim, list(verbatim)), 'A command for bash, or a list of a program and its arguments.'),
    },
    read: readRun,
    parsed: either(text, texts),
  },
  /** The display name. Default: the first program in `run`. */
  name: {
    file: {
      name: doc({ ...verbatim, charsMax: NAME_CHARS_MAX }, 'Display name. Default: the first program in `run`.'),
    },
    read: (job, { reserve, attached, run }) =>
      job.text('name', NAME_CHARS_MAX) ?? (reserve ? 'reservation' : attached ? 'attached' : defaultNameOf(run)),
    parsed: text,
  },
  /** An expression that nodes must satisfy. Default: `true`. */
  where: {
    file: { where: doc(verbatim, 'An expression that nodes must satisfy, such as Cores >= 8 && Memory >= 16GiB.') },
    read: (job) => job.expression('where', EXPRESSION_CHARS_MAX) ?? 'true',
    parsed: text,
  },
  /** An expression that scores nodes. Higher scores are preferred. */
  rank: {
    file: { rank: doc(verbatim, 'A numeric expression. Nodes with a higher value are preferred.') },
    read: (job) => job.expression('rank', EXPRESSION_CHARS_MAX),
    parsed: text,
  },
  /** The number of units, from 1 to `NODES_MAX`. They start together, each on its own node. */
  nodes: {
    file: {
      nodes: doc(count(NODES_MAX), 'Number of units, one per node. They start together or not at all. Default: 1.'),
    },
    read: (job) => job.count('nodes', NODES_MAX) ?? readTasks(job)?.nodes ?? 1,
    parsed: integer,
  },
  /** The cores allocated to each unit, at least 1. */
  cores: {
    file: { cores: doc(count(CORES_MAX), 'Cores allocated to each unit. Default: 1.') },
    read: (job) => job.count('cores', CORES_MAX) ?? readTasks(job)?.cores ?? 1,
    parsed: integer,
  },
  /** The memory allocated to each unit. Default: `limits.memoryBytes`. */
  memoryBytes: {
    file: { memory: size('Memory allocated to each unit') },
    read: (job) => job.quantity('memory', parseBytes, 'a size such as `8GiB`'),
    parsed: number,
  },
  /** The GPUs allocated to each unit. */
  gpus: {
    file: {
      gpus: doc(
        either(
          count(GPUS_MAX, 0),
          table({
            count: doc(count(GPUS_MAX, 0), 'Number of devices. Default: 1.'),
            memory: size('Memory allocated on each device, which other jobs may then share'),
            'min-memory': size('Least total memory of each device'),
            model: doc(
              either(verbatim, number),
              'Words from the device name, such as a100 or rtx_3090. Commas separate alternatives.',
            ),
          }),
        ),
        'GPUs allocated to each unit.',
      ),
    },
    read: readGpus,
    parsed: table({ count: integer, memoryBytes: number, minMemoryBytes: number, model: text }, 'count'),
  },
  /** If set, each unit gets a whole node. `cores` is then the least that the node must have. */
  exclusive: {
    file: { exclusive: doc(boolean, 'Give each unit a whole node.') },
    read: (job) => job.flag('exclusive'),
    parsed: boolean,
  },
  /** If set, units see only a read-only system and their sandbox, and have network access only with `network`. */
  isolate: {
    file: {
      isolate: doc(
        either(boolean, table({ network: boolean })),
        'Restrict each unit to its sandbox and the read-only system directories.',
      ),
    },
    read: readIsolation,
    parsed: table({ network: boolean }, 'network'),
  },
  /** The working directory, relative to the sandbox. */
  workdir: {
    file: { workdir: doc(verbatim, 'Working directory, relative to the sandbox.') },
    read: (job) => job.optionalPath('workdir', PATH_CHARS_MAX),
    parsed: text,
  },
  /** The `spread` or `pack` constraint, if any. */
  arrangement: {
    file: arrangement,
    read: readArrangement,
    parsed: table(places),
  },
  /** If set, the job runs once per index, with `nodes` units each time. */
  array: {
    file: {
      array: doc(
        either(text, list(either(text, number))),
        'Run the job once per index, such as 1-100, or 1-100%5 for five at a time.',
      ),
    },
    read: (job) => readArraySubset(job, arrayOf(job)),
    parsed: table({ indexes: text, atOnce: integer }, 'indexes'),
  },
  /** If only some elements run: the array that they belong to. */
  wholeArray: {
    file: { only: doc(either(text, integer, list(either(text, number))), 'Run only these elements of the array.') },
    read: (job) => (job.take('only') === undefined ? undefined : arrayOf(job)),
    parsed: table({ indexes: text, atOnce: integer }, 'indexes'),
  },
  /** The dependencies that must be met before the job starts. */
  after: {
    file: { after: doc(either(condition, list(condition)), 'Names or ids of jobs that must finish first.') },
    read: readAfter,
    parsed: list(table({ job: jobId, on: choice(DEPENDENCY_TYPES), delayMs: number }, 'job', 'on')),
  },
  /** The limit on each wait for nodes. Default: none. */
  queueTimeoutMs: {
    file: { 'queue-timeout': duration('Maximum time to wait for nodes') },
    read: (job, { reserve }) => (reserve ? RESERVE_TRY_MS : readTime(job, 'queue-timeout')),
    parsed: number,
  },
  /** The interval between logged usage samples. Without it, usage is logged only when a unit ends. */
  sampleMs: {
    file: { sample: duration('Interval for logging resource use') },
    read: readSample,
    parsed: number,
  },
  /** Conditions on which the units send events. */
  alerts: {
    file: {
      alerts: doc(
        map(verbatim),
        'Event names and expressions. An event is sent when its expression becomes true or changes value.',
      ),
    },
    read: readAlerts,
    parsed: map(text),
  },
  /** Where to send notifications about the job. */
  notify: {
    file: {
      notify: table({
        mail: doc(verbatim, 'Email address to notify.'),
        web: doc(text, 'Webhook URL that receives a JSON POST.'),
        on: doc(list(verbatim), 'When to notify: begin, end (default), fail, warning, or custom event names.'),
      }),
    },
    read: readNotify,
    parsed: table({ mail: text, web: text, on: texts }, 'on'),
  },
  queue: {
    file: {
      queue: doc(
        either(verbatim, table({ name: verbatim, where: verbatim }, 'name')),
        'The name of a queue. roost adds its condition at submission.',
      ),
    },
    read: readQueue,
    parsed: table({ name: text, where: text }, 'name'),
  },
  /** For a service or a reservation: who may use it besides its owner. The client resolves names to an `AccessList`. */
  allow: {
    file: {
      allow: doc(
        list(verbatim),
        'The members and groups, or `everyone`, who may also use this service or reservation.',
      ),
    },
    read: readAllow,
    parsed: texts,
  },
  /** The id of the reservation to run in. A job file may use a prefix. */
  reservation: {
    file: { reservation: doc(verbatim, 'The id or name of a reservation to run in.') },
    read: (job) => job.text('reservation', NAME_CHARS_MAX),
    parsed: jobId,
  },
  stage: {
    file: {
      stage: table({
        here: doc(either(boolean, literal('copy')), 'Run in the submit directory, or in a copy of it.'),
        directory: doc(text, 'Absolute path of the submit directory. Default: the current directory.'),
        snapshot: doc(
          table({ sha256: text, files: natural, bytes: natural, version: natural }, 'sha256', 'files', 'bytes'),
          'The stored folder. Set by roost at submission.',
        ),
        shared: doc(
          table({ name: text, user: text }, 'name', 'user'),
          'The shared file system. Set by roost at submission.',
        ),
        mounted: doc(boolean, 'The submit directory is in one of the mounts. Set by roost at submission.'),
        in: doc(list(verbatim), 'Local files, directories and patterns to copy into each sandbox.'),
        from: doc(
          map(either(text, table({ url: text, sha256: verbatim }, 'url'))),
          'Files that each node fetches: an https:, sftp:, ftp: or file: URL, VOLUME:/PATH or job:JOB/PATH.',
        ),
        out: doc(list(verbatim), 'Patterns of the files that `roost get` fetches by default.'),
        results: doc(
          texts,
          'Full ids of the jobs whose results each sandbox starts with. Set by roost for job chains.',
        ),
        to: doc(text, 'A new volume directory or a URL for the output files, such as home:/results/{job}.'),
        upload: doc(map(either(text, texts)), 'Output files and the URLs or volume paths to copy them to.'),
        logins: doc(
          map(table({ user: verbatim, secret: text, 'host-keys': texts }, 'secret')),
          'Logins by HOST or HOST:PORT. The secret names a variable with a password or SSH key.',
        ),
        parameters: doc(map(list(verbatim)), 'For each {NAME} in `from` and `upload`, one value per array element.'),
      }),
    },
    read: readStage,
    parsed: table(
      {
        here: either(literal(true), literal('copy')),
        directory: text,
        snapshot: table({ sha256: text, files: integer, bytes: integer, version: integer }, 'sha256', 'files', 'bytes'),
        shared: table({ name: text, user: text }, 'name', 'user'),
        mounted: boolean,
        in: texts,
        from: list(table({ name: text, url: text, sha256: text }, 'name', 'url')),
        out: texts,
        results: texts,
        upload: frozenList(table({ name: text, url: text }, 'name', 'url')),
        logins: map(table({ user: text, secret: text, hostKeys: frozenList(text) }, 'secret')),
        parameters: map(frozenList(text)),
        to: text,
      },
      'in',
      'out',
    ),
  },
  /** The container image: a `docker://` name, a file listed in `stage`, or else the name of an image that nodes offer. */
  container: {
    file: {
      container: doc(verbatim, 'Container image: docker://NAME:TAG, a name that nodes offer, or a staged file.'),
    },
    read: (job, { stage }) => readContainer(job, stage),
    parsed: text,
  },
  envFrom: {
    file: {
      'env-from': doc(
        either(text, table({ file: text, variables: texts, sha256: text }, 'file')),
        'A requirements.txt, pyproject.toml or environment.yml from which nodes build the environment, or one of yours: active, venv:PATH or conda:NAME.',
      ),
    },
    read: readEnvFrom,
    parsed: table({ file: text, sha256: text, variables: frozenList(text) }, 'file'),
  },
  /** The names of variables whose values travel outside the description. */
  secrets: {
    file: { secrets: doc(either(verbatim, texts), 'Names of environment variables to pass as secrets.') },
    read: readSecretNames,
    parsed: frozenList(text),
  },
  /** Each unit gets a ticket for the principal to which its machine's owner has mapped the job's owner. */
  kerberos: {
    file: { kerberos: doc(boolean, 'Give each unit a Kerberos ticket, on machines that have a principal for you.') },
    read: (job) => job.flag('kerberos'),
    parsed: literal(true),
  },
  /** The client may send the user's saved login for a private image. */
  withRegistryAuth: {
    file: { 'with-registry-auth': doc(boolean, 'Send your `docker login` to the nodes, if the image is private.') },
    read: (job) => job.flag('with-registry-auth'),
    parsed: literal(true),
  },
  /** The queue priority, from `-PRIORITY_MAX` to `PRIORITY_MAX`. Higher goes first. Default: 0. */
  priority: {
    file: { priority: doc(count(PRIORITY_MAX, -PRIORITY_MAX), 'Jobs with a higher priority start first. Default: 0.') },
    read: (job) => job.count('priority', PRIORITY_MAX, -PRIORITY_MAX),
    parsed: number,
  },
  /** Set if the program can resume from a saved sandbox. Otherwise each attempt starts with an empty one. */
  checkpoint: {
    file: {
      checkpoint: doc(
        either(
          boolean,
          table({
            every: duration('Interval between checkpoints'),
            signal: doc(text, 'The signal that asks the program to save its state, such as USR1.'),
            within: duration('Time allowed for saving after the signal'),
            with: doc(text, 'Process checkpointing tool: dmtcp or criu.'),
            from: doc(verbatim, 'Start from a checkpoint of another job, given as ID/NUMBER.'),
          }),
        ),
        'Enable checkpoints. The program must be able to resume from the files in its sandbox.',
      ),
    },
    read: readCheckpointPlan,
    parsed: table({
      everyMs: number,
      signal: text,
      tool: text,
      withinMs: number,
      from: table({ job: jobId, checkpoint: integer }, 'job', 'checkpoint'),
    }),
  },
  /** Whether each attempt starts with the files that the previous one wrote. Read it with `resumeOf`. */
  resume: {
    file: {
      resume: doc(
        either(boolean, table({ every: duration('Interval between copies of the changed files') })),
        'Start each attempt with the files that the previous one wrote. Default: true for batch scripts.',
      ),
    },
    read: readResume,
    parsed: either(boolean, table({ everyMs: number })),
  },
  env: {
    file: { env: doc(scalars, 'Environment variables.') },
    read: readEnv,
    parsed: map(text),
  },
  /** Tags for finding the job. They do not affect scheduling. */
  labels: {
    file: { labels: doc(scalars, 'Names and values for filtering with `roost ps --label`.') },
    read: readLabels,
    parsed: map(text),
  },
  limits: {
    file: {
      limits: table({
        time: duration('Maximum run time of each unit'),
        memory: size('Maximum memory of each unit'),
        disk: size('Maximum size of each sandbox'),
        processes: doc(count(PROCESSES_MAX), 'Maximum number of processes and threads in each unit.'),
      }),
    },
    read: readLimits,
    parsed: table({ timeMs: number, memoryBytes: number, processesCount: integer, diskBytes: number }),
  },
  /** How many times the job may be retried. */
  retries: {
    file: {
      retry: table({
        'node-loss': doc(
          count(RETRIES_COUNT_MAX, 0),
          'Number of retries after losing a node. Default: 3, or 0 with `on-node-loss: wait`.',
        ),
        exit: doc(count(RETRIES_COUNT_MAX, 0), 'Number of retries after a unit fails. Default: 0.'),
        codes: doc(exitCodes, 'Retry only after these exit codes.'),
      }),
    },
    read: (job, { attached }): Retries => (attached ? ATTACHED_RETRIES : readRetries(job)),
    parsed: table({ nodeLoss: integer, exit: integer, codes: frozenList(integer) }, 'nodeLoss', 'exit'),
  },
  /** Reservations and attached processes always wait: they must survive the loss of their controller. */
  onNodeLoss: {
    file: {
      'on-node-loss': doc(
        choice(NODE_LOSS_CHOICES),
        'Whether to rerun the job elsewhere (default) or wait for a lost node.',
      ),
    },
    read: (job, { reserve, attached }) => (reserve || attached ? 'wait' : readNodeLossChoice(job)),
    parsed: choice(NODE_LOSS_CHOICES),
  },
  /** The volumes that units may read and write through their socket. */
  volumes: {
    file: { volumes: doc(texts, 'Volumes that the job may read and write through its socket.') },
    read: (job) => readOpenVolumes(job).volumes,
    parsed: frozenList(text),
  },
  /** The volumes that each unit sees as file systems. */
  mounts: {
    file: {
      mounts: doc(
        either(text, list(either(text, table({ from: text, at: text, 'read-only': boolean }, 'from')))),
        'Volumes to mount in each unit, as VOLUME:/PATH[=DIR][:ro].',
      ),
    },
    read: (job, { stage, container }) => readMounts(job, stage, container !== undefined).mounts,
    parsed: frozenList(
      table({ volume: text, path: text, directory: text, isReadOnly: boolean }, 'volume', 'path', 'directory'),
    ),
  },
  overlay: {
    file: {
      overlay: doc(
        table({ directories: texts, files: texts, workdir: text, stdin: text, stdout: text, stderr: text }),
        "Merges the sandbox's directory `rootfs` into the container's root. All paths are absolute.",
      ),
    },
    read: (job) => readOverlay(job).overlay,
    parsed: { ...table({ directories: texts, files: texts }, 'directories', 'files'), isOpen: true },
  },
  /** Set if each element works on one file, line or row. */
  each: {
    file: {
      each: doc(
        either(
          text,
          texts,
          table({
            files: either(text, texts),
            lines: text,
            commands: text,
            table: text,
            columns: texts,
            'own-input': boolean,
            arguments: natural,
          }),
        ),
        'Run once per matching file, line, command or table row. In `run`, {} stands for the item and {NAME} for a cell.',
      ),
    },
    read: (job) => readEach(job).each,
    parsed: table({
      files: frozenList(text),
      lines: text,
      commands: text,
      table: text,
      columns: frozenList(text),
      ownInput: boolean,
      argumentsCount: integer,
    }),
  },
  /** Set if the submitting client provides input, a terminal or forwarded ports. */
  interactive: {
    file: {
      interactive: doc(
        table({ input: boolean, terminal: boolean, ports: texts }),
        'Set by `roost run` for -i, -t and --port.',
      ),
    },
    read: (job) => readInteractive(job).interactive,
    parsed: table(
      {
        input: boolean,
        terminal: boolean,
        ports: frozenList(table({ local: integer, remote: integer }, 'local', 'remote')),
      },
      'input',
      'terminal',
      'ports',
    ),
  },
  /** Set if the units are copies of a server, which run until the job is cancelled. */
  service: {
    file: {
      service: doc(
        either(
          verbatim,
          table(
            {
              name: doc(verbatim, 'The application name under which healthy copies are published.'),
              port: doc(count(PORT_MAX), 'The port on which the program listens. Default: a free one, in $PORT.'),
              standby: doc(boolean, 'Run one copy at a time, and keep the others ready.'),
              health: table({
                path: doc(verbatim, 'An HTTP path that must answer with a status below 400.'),
                command: doc(verbatim, 'A shell command that must exit with 0.'),
                interval: duration('Time between checks'),
                timeout: duration('Time limit of a check'),
                retries: doc(
                  count(HEALTH_RETRIES_MAX),
                  'Failed checks in a row after which a copy is replaced. Default: 3.',
                ),
                'start-period': duration('Time for a new copy to pass its first check'),
              }),
            },
            'name',
          ),
        ),
        'Keep `nodes` copies running under one application name.',
      ),
    },
    read: readService,
    parsed: table(
      {
        name: text,
        port: integer,
        standby: boolean,
        health: table(
          { path: text, command: text, intervalMs: number, timeoutMs: number, retries: integer, startPeriodMs: number },
          'intervalMs',
          'timeoutMs',
          'retries',
          'startPeriodMs',
        ),
      },
      'name',
      'health',
    ),
  },
  /** The earliest start, in Unix milliseconds. */
  beginMs: {
    file: { begin: doc(text, 'The earliest start, in local time or with a UTC offset.') },
    read: (job) => readInstant(job, 'begin'),
    parsed: number,
  },
  /** The job ends unstarted once its time limit no longer fits before this time. */
  deadlineMs: {
    file: { deadline: doc(text, 'Do not start the job unless its time limit ends by this time, written like begin.') },
    read: readDeadline,
    parsed: number,
  },
  /** One of the dependencies is enough, counting `singleton` as one. Default: all are required. */
  afterMode: {
    file: { 'after-mode': doc(choice(['all', 'any']), 'Whether all dependencies are required (default), or any one.') },
    read: (job, { after }) => readAfterMode(job, after),
    parsed: literal('any'),
  },
  /** How often the job has been updated since its submission; see changes.ts. No job file sets it. */
  revision: {
    file: {},
    read: (): number | undefined => undefined,
    parsed: integer,
  },
  /** The job is submitted on hold. */
  hold: {
    file: { hold: doc(boolean, 'Submit the job on hold.') },
    read: (job) => job.flag('hold'),
    parsed: literal(true),
  },
  /** The job waits for its owner's earlier jobs of the same name. */
  singleton: {
    file: { singleton: doc(boolean, 'Wait for your earlier jobs of the same name.') },
    read: (job) => job.flag('singleton'),
    parsed: literal(true),
  },
  modules: {
    file: {
      modules: doc(
        either(texts, table({ need: texts }), literal('ignore')),
        'Environment modules to load. The job runs on nodes that have them.',
      ),
    },
    read: readModules,
    parsed: table({ mode: choice(['load', 'need', 'ignore']), names: frozenList(text) }, 'mode', 'names'),
  },
  /** The time between TERM and KILL. Default: `KILL_AFTER_MS`. */
  graceMs: {
    file: { grace: duration('Time between TERM and KILL when the job is stopped') },
    read: readGrace,
    parsed: number,
  },
  background: {
    file: {
      background: doc(choice(['fail', 'kill']), 'Whether processes that outlive the command fail it (default).'),
    },
    read: readBackground,
    parsed: choice(['kill']),
  },
  signal: {
    file: {
      signal: doc(
        either(
          text,
          integer,
          table(
            { name: either(text, integer), before: duration('Time before the limit'), to: choice(['script', 'tasks']) },
            'name',
          ),
        ),
        'A signal that is sent before the time limit, such as USR1@60.',
      ),
    },
    read: readWarningSignal,
    parsed: table({ name: text, beforeMs: number, to: choice(['script', 'tasks']) }, 'name', 'beforeMs', 'to'),
  },
  tasks: {
    file: {
      tasks: doc(
        either(
          count(TASKS_MAX),
          table({
            count: doc(count(TASKS_MAX), 'Number of tasks on all nodes together.'),
            'per-node': doc(count(TASKS_MAX), 'Most tasks on one node.'),
            cores: doc(count(TASKS_MAX), 'Cores of each task. Default: 1.'),
            gpus: doc(count(TASKS_MAX), 'GPUs of each task.'),
          }),
        ),
        'Run the command once, on the first node. It starts these tasks with srun or mpirun.',
      ),
    },
    read: (job) => readTasks(job)?.tasks,
    parsed: table({ count: integer, perNode: integer, cores: integer, gpus: integer }),
  },
  /** Set if the job may submit jobs. */
  children: {
    file: {
      children: doc(
        either(
          count(CHILDREN_MAX, 0),
          table(
            {
              count: doc(count(CHILDREN_MAX), 'Most jobs in all. Each array element counts.'),
              cores: doc(count(CHILDREN_MAX), 'Most cores that they use at once. Default: no limit.'),
            },
            'count',
          ),
        ),
        'Let the job submit this many jobs in your name.',
      ),
    },
    read: readChildren,
    parsed: table({ count: integer, cores: integer }, 'count'),
  },
  /** Set if another job submitted this one. */
  parent: {
    file: { parent: doc(parent, 'The job that submitted this one. Set by roost.') },
    read: readParent,
    parsed: parent,
  },
} satisfies Record<string, JobField>

/** The job that a file describes. */
export const JOB_FILE_TYPE: ValueType = table(Object.assign({}, ...Object.values(JOB_FIELDS).map(({ file }) => file)))
