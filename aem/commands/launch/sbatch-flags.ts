import type { Command, Option } from 'commander'

/** The options that `submit` takes from sbatch. */
export interface SbatchFlags {
  readonly dependency?: string
  readonly begin?: string
  readonly deadline?: string
  readonly hold?: true
  readonly parsable?: true
  readonly wrap?: string
  /** The options that only a script's reader understands, such as `--mem=4G`. */
  readonly sbatch?: readonly string[]
}

const FOR_ANY_JOB = {
  '-d, --dependency <list>': 'wait for other jobs, for example afterok:JOB, aftercorr:JOB or singleton',
  '-b, --begin <time>': 'earliest start, for example 16:00 or now+1hour',
  '--deadline <time>': 'do not start unless the time limit ends by then',
  '-H, --hold': 'wait for `roost job release`',
  '--parsable': "print the job's number, which is its SLURM_JOB_ID, instead of its id",
  '--wrap <command>': 'submit a shell command as a Slurm script, without a file',
}
const FOR_SCRIPTS = {
  '--ntasks <count>': 'number of tasks; -n is the number of nodes',
  '--mem <size>': 'memory on each node',
  '--gres <list>': 'GPUs on each node, for example gpu:2',
  '-o, --output <pattern>': "file for the script's output (default: slurm-%j.out)",
  '--export <list>': 'variables to send: ALL (default), NONE, NAME or NAME=VALUE',
}

/** Declares sbatch's options on `submit`. Only the common ones appear in the help, and roost's own names take precedence. */
export function addSbatchFlags(program: Command, submit: Command): void {
  const heading = 'As in sbatch (scripts take its other options too):'
  const forward = (option: Option, name = option.name()): void => {
    submit.addOption(option).on(`option:${option.name()}`, (value?: string) => {
      const { sbatch = [] } = submit.opts<SbatchFlags>()
      submit.setOptionValue('sbatch', [...sbatch, option.required ? `--${name}=${value}` : `--${name}`])
    })
  }
  for (const [flags, help] of Object.entries(FOR_ANY_JOB))
    submit.addOption(submit.createOption(flags, help).helpGroup(heading))
  for (const [flags, help] of Object.entries(FOR_SCRIPTS)) forward(submit.createOption(flags, help).helpGroup(heading))
  // The other commands should not pay for a hundred more options.
  program.hook('preSubcommand', async (_, command) => {
    if (command !== submit) return
    const { SBATCH_OPTIONS } = await import('../../description/index.ts')
    const taken = new Set([
      '-h',
      '--help',
      ...[...program.options, ...submit.options].flatMap(({ short, long }) => [short, long]),
    ])
    for (const { name, letter, value } of SBATCH_OPTIONS) {
      const flags = [...(letter ? [`-${letter}`] : []), `--${name}`].filter((flag) => !taken.has(flag))
      const argument = value === 'required' || name === 'nice' ? ' <value>' : ''
      if (flags.length > 0) forward(submit.createOption(flags.join(', ') + argument).hideHelp(), name)
    }
  })
}
