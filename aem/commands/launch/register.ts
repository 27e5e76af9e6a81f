import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { anyWholeNumber, collect, examples, wholeNumber } from '../arguments.ts'
import type { RunOptions } from './run.ts'
import type { SubmitOptions } from './submit.ts'

/** Declares the commands that start jobs. */
export function registerLaunch(program: Command, context: CommandContext): void {
  program
    .command('submit')
    .description('submit a job file without waiting for it')
    .addHelpText('after', examples('submit job.yaml', 'submit --dry-run train.sbatch'))
    .argument('<file>', 'YAML, JSON, JSDL, JDL or a script with directives; `-` reads standard input')
    .option('--key <key>', 'idempotency key; submitting the same job with the same key returns the original id')
    .option('--dry-run', 'show the job and the nodes it would match, without submitting it')
    .action(async (file: string, options: SubmitOptions) =>
      (await import('./submit.ts')).submit(context, file, options),
    )
  program
    .command('job')
    .description('convert job files between formats')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .command('convert')
    .description('convert a job file to another format')
    .addHelpText('after', examples('job convert job.jdl --to yaml'))
    .argument('<file>', 'a job file in any format that `roost submit` accepts')
    .requiredOption('--to <format>', 'yaml, jsdl or jdl')
    .action(async (file: string, options: { to: string }) =>
      (await import('./convert.ts')).convert(context, file, options),
    )
  program
    .command('run')
    .description('run a command on the grid; streams its output and exits with its status')
    .addHelpText(
      'after',
      examples('run -- hostname', "run -n 4 --where 'Memory >= 16GiB' --in data.csv -- wc -l data.csv"),
    )
    .argument('<command...>', 'a program and its arguments; a single argument is run by the shell')
    .option('-w, --where <expression>', 'use only nodes that match this expression')
    .option('--rank <expression>', 'prefer nodes for which this expression is highest')
    .option('-n, --nodes <count>', 'number of units to start together, one per node', wholeNumber)
    .option('--spread <attribute>', 'spread units across values of this attribute if possible, for example Site')
    .option('--pack <attribute>', 'keep units on nodes with the same value of this attribute if possible')
    .option('-a, --array <indexes>', 'run once per index, for example 1-100, 0-99:2 or 1-10000%50 (50 at a time)')
    .option('-c, --cores <count>', 'cores to allocate to each unit', wholeNumber)
    .option('--memory <size>', 'memory to allocate to each unit, for example 8GiB')
    .option('--memory-limit <size>', 'memory limit for each unit')
    .option('--time <duration>', 'time limit for each unit, for example 90s or 2h')
    .option('--disk-limit <size>', "disk space limit for each unit's sandbox")
    .option('--processes <count>', 'limit on processes and threads for each unit', wholeNumber)
    .option('--isolate', 'restrict the job to its sandbox and read-only system files, with no network')
    .option('--network', 'allow network access with --isolate')
    .option('--container <image>', 'run in a container image that nodes offer or that is passed with --in')
    .option('--retry <count>', 'number of retries after a unit fails', wholeNumber)
    .option('--retry-codes <codes>', 'with --retry, retry only on these comma-separated exit codes')
    .option('--retry-node-loss <count>', 'number of retries after a node is lost', wholeNumber)
    .option('--on-node-loss <what>', '`rerun` the job elsewhere, or `wait` for the node')
    .option('--priority <number>', 'queue priority; higher runs first (default: 0)', anyWholeNumber)
    .option('--queue-timeout <duration>', 'maximum time to wait for nodes')
    .option('--checkpoint', 'enable checkpoints; the program must be able to resume from the files in its sandbox')
    .option('--checkpoint-every <duration>', 'enable checkpoints and take one at this interval')
    .option('--reservation <reservation>', 'run on the resources of this reservation')
    .option('--sample <duration>', "record each unit's resource usage in the job log at this interval, for example 30s")
    .option('--name <name>', 'job name')
    .option('--in <file>', "copy a local file or VOLUME:/PATH into each unit's sandbox (repeatable)", collect)
    .option('--out <pattern>', 'output files to keep for `roost get` (repeatable)', collect)
    .option('--to <directory>', 'store output files in a new directory on a volume, for example home:/results/{job}')
    .option('--env <name=value>', 'set an environment variable (repeatable)', collect)
    .option('--label', 'prefix each output line with its unit, even if output is redirected')
    .action(async (words: string[], options: RunOptions) => (await import('./run.ts')).run(context, words, options))
}
