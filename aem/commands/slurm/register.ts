import type { Command } from 'commander'
import type { CommandContext } from '../../../overlay/contract/index.ts'
import { examples } from '../arguments.ts'
import type { Tool } from './tool.ts'

const TOOLS: Readonly<Record<string, readonly [summary: string, example: string, load: () => Promise<Tool>]>> = {
  sbatch: ['submit a batch script', '-c 4 job.sh', async () => (await import('./sbatch.ts')).sbatch],
  srun: ['run tasks and wait for them', '-n 4 hostname', async () => (await import('./srun.ts')).srun],
  squeue: ['list pending and running jobs', '--me', async () => (await import('./squeue.ts')).squeue],
  sacct: ['list current and past jobs', '-X -o JobID,State', async () => (await import('./sacct.ts')).sacct],
  scancel: ['cancel or signal jobs', '--name train', async () => (await import('./scancel.ts')).scancel],
  scontrol: [
    'show, update, hold, release or requeue jobs',
    'show job',
    async () => (await import('./scontrol.ts')).scontrol,
  ],
  sinfo: ['list nodes by state', '-N', async () => (await import('./sinfo.ts')).sinfo],
  sacctmgr: ['list your accounts', 'list user', async () => (await import('./accounts.ts')).sacctmgr],
  sshare: ['list your accounts', '-U', async () => (await import('./accounts.ts')).sshare],
}

/** Declares `roost slurm`. The tools parse their own arguments, because Slurm's syntax is not Commander's. */
export function registerSlurm(program: Command, context: CommandContext): void {
  const slurm = program
    .command('slurm')
    .description("use the grid through Slurm's commands")
    .addHelpText('after', examples('slurm env', 'slurm squeue --me'))
  slurm
    .command('env')
    .description('print shell code that puts these commands on the PATH: eval "$(roost slurm env)"')
    .addHelpText('after', examples('slurm env', 'slurm env --unset'))
    .option('--unset', 'take the commands off the PATH again')
    .action(async (_, command: Command) =>
      (await import('./env.ts')).printEnvironment(context, Object.keys(TOOLS), command.optsWithGlobals()),
    )
  slurm
    .command('profile')
    .description("print the path of roost's settings for a workflow engine")
    .addHelpText('after', examples('slurm profile snakemake'))
    .argument('<engine>', 'snakemake or nextflow')
    .action(async (engine: string) => (await import('./profile.ts')).printProfile(context, engine))
  for (const [name, [summary, example, load]] of Object.entries(TOOLS))
    slurm
      .command(name)
      .description(summary)
      .addHelpText('after', examples(`slurm ${name} ${example}`))
      .argument('[arguments...]', `as in Slurm; --usage lists the options`)
      .helpOption('--help')
      .allowUnknownOption()
      .action(async (words: string[]) => (await import('./tool.ts')).runTool(context, await load(), words))
}
