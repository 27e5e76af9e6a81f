import { optionLines, optionsIn, parseArguments, usageError, type Syntax } from './getopt.ts'

const HONOURED = `chdir/D= cpus-per-task/c= distribution/m= error/e= exact exclude/x= exclusive? export= gpu-bind= gpus/G=
  gpus-per-node= gpus-per-task= gres= help/h immediate/I? input/i= jobid= job-name/J= kill-on-bad-exit/K? label/l mpi=
  multi-prog nodefile/F= nodelist/w= nodes/N= ntasks/n= ntasks-per-gpu= ntasks-per-node= open-mode= output/o=
  overcommit/O overlap oversubscribe/s preserve-env/E pty? relative/r= time/t= unbuffered/u usage version/V wait/W=`
/** Options that apply only to a new allocation, or that tune binding, memory or logging within this one. */
const IGNORED = `accel-bind= account/A= acctg-freq= bb= bbf= bcast? bcast-exclude= begin/b= cluster-constraint=
  clusters/M= comment= compress? constraint/C= contiguous core-spec/S= cores-per-socket= cpu-bind= cpu-freq= cpus-per-gpu=
  deadline= delay-boot= dependency/d= disable-status/X external-launcher extra-node-info/B= gpu-freq= gpus-per-socket=
  gres-flags= hint= hold/H licenses/L= mail-type= mail-user= mcs-label= mem= mem-bind= mem-per-cpu= mem-per-gpu= mincpus=
  msg-timeout= network= nice? no-kill/k? ntasks-per-core= ntasks-per-socket= partition/p= power= prefer= priority=
  profile= propagate? qos/q= quiet/Q quit-on-interrupt reboot reservation= resv-ports? send-libs? signal= slurmd-debug=
  sockets-per-node= spread-job switches= thread-spec= threads/T= threads-per-core= time-min= tmp= tres-bind=
  use-min-nodes verbose/v wckey= whole x11?`
const UNSUPPORTED = `container= container-image= container-mounts= epilog= gid= het-group= no-allocate/Z prolog=
  task-epilog= task-prolog= test-only tres-per-task= uid=`

export const SRUN_SYNTAX: Syntax = {
  program: 'srun',
  options: [HONOURED, IGNORED, UNSUPPORTED].flatMap(optionsIn),
  takesCommand: true,
}

export const SRUN_HELP: readonly string[] = [
  'Usage: srun [OPTION...] PROGRAM [ARGUMENT...]',
  'Starts tasks on the nodes of this roost job. These options work as in Slurm:',
  ...optionLines(optionsIn(HONOURED)),
]

/** Splits the arguments of a step. Options are keyed by their long names, and a flag has an empty value. */
export function parseSrunOptions(words: readonly string[]): { options: Map<string, string>; command: string[] } {
  const { options, operands } = parseArguments(words, SRUN_SYNTAX)
  const refused = optionsIn(UNSUPPORTED).find(({ name }) => options.has(name))
  if (refused) throw usageError(`--${refused.name} is not supported inside a roost job`)
  return { options, command: operands }
}
