import { nearest, RoostError } from '../../../../overlay/index.ts'

/** srun's options as `name/letter`, followed by `=` if a value is required or `?` if one may be attached. */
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

interface Option {
  readonly name: string
  readonly letter: string | undefined
  readonly value: string | undefined
}

const REFUSED = optionsIn(UNSUPPORTED)
const OPTIONS = [...optionsIn(HONOURED), ...optionsIn(IGNORED), ...REFUSED]

export const SRUN_HELP: readonly string[] = [
  'Usage: srun [OPTION...] PROGRAM [ARGUMENT...]',
  'Starts tasks on the nodes of this roost job. These options work as in Slurm:',
  ...optionsIn(HONOURED).map(({ name, letter }) => `  ${letter ? `-${letter},` : '   '} --${name}`),
]

export function usageError(message: string): RoostError {
  return new RoostError('USAGE', message)
}

/** Splits srun's arguments as getopt does. Options are keyed by their long names, and a flag has an empty value. */
export function parseOptions(words: readonly string[]): { options: Map<string, string>; command: string[] } {
  const options = new Map<string, string>()
  const rest = [...words]
  const set = (option: Option, attached: string | undefined): void => {
    if (REFUSED.includes(option)) throw usageError(`--${option.name} is not supported inside a roost job`)
    const value = attached ?? (option.value === '=' ? rest.shift() : '')
    if (value === undefined) throw usageError(`--${option.name} needs a value`)
    options.set(option.name, value)
  }
  while (/^-./.test(rest[0] ?? '')) {
    const word = rest.shift() ?? ''
    if (word === '--') break
    const [, name, attached] = /^--([^=]*)(?:=(.*))?$/s.exec(word) ?? []
    if (name !== undefined) set(longOption(name), attached)
    for (let at = 1; name === undefined && at < word.length; at++) {
      const option = OPTIONS.find(({ letter }) => letter === word[at])
      if (!option) throw usageError(`unknown option -${word[at]}; see srun --help`)
      set(option, (option.value && word.slice(at + 1)) || undefined)
      if (option.value) break
    }
  }
  return { options, command: rest }
}

function longOption(written: string): Option {
  const name = written.replace('_', '-').replace(/^tasks/, 'ntasks')
  const matches = OPTIONS.filter((option) => option.name.startsWith(name))
  const option = matches.length === 1 ? matches[0] : matches.find((match) => match.name === name)
  if (option) return option
  const guess =
    matches[0]?.name ??
    nearest(
      name,
      OPTIONS.map((known) => known.name),
    )
  const hint = guess === undefined ? 'see srun --help' : `did you mean --${guess}?`
  throw usageError(`${matches.length > 1 ? 'ambiguous' : 'unknown'} option --${written}; ${hint}`)
}

function optionsIn(table: string): Option[] {
  return Array.from(table.matchAll(/([\w-]+)(?:\/(\w))?([=?])?/g), ([, name = '', letter, value]) => ({
    name,
    letter,
    value,
  }))
}
