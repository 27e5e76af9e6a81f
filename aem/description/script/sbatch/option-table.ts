/** The syntax of an sbatch option, and what roost does with it. */
export interface OptionSpec {
  readonly name: string
  readonly letter: string | undefined
  readonly value: 'required' | 'optional' | 'none'
  /** Set if the option cannot affect the job here. */
  readonly isIgnored: boolean
}

// The options of Slurm 22.05 to 26.11, as NAME[,LETTER]. `=` marks a required value and `?` an optional one.
const READ = `
  array,a= batch= begin,b= chdir,D= comment= constraint,C= container= core-spec,S= cores-per-socket= cpus-per-gpu=
  cpus-per-task,c= deadline= dependency,d= distribution,m= error,e= exclude,x= exclusive? export= export-file=
  extra-node-info,B= gpus,G= gpus-per-node= gpus-per-socket= gpus-per-task= gres= hold,H ignore-pbs input,i= job-name,J=
  kill-on-invalid-dep= licenses,L= mail-type= mail-user= mem= mem-per-cpu= mem-per-gpu= mincpus= nice? no-kill,k?
  no-requeue nodefile,F= nodelist,w= nodes,N= ntasks,n= ntasks-per-gpu= ntasks-per-node= open-mode= output,o= overcommit,O
  parsable prefer= priority= quiet,Q requeue? reservation= signal= sockets-per-node= spread-job test-only thread-spec=
  time,t= tmp= tres-per-task= use-min-nodes wait,W wait-all-nodes= bb= bbf= external uid= wrap=`
const IGNORED = `
  account,A= acctg-freq= cluster-constraint= clusters,M= consolidate-segments container-id= context= contiguous cpu-freq=
  delay-boot= extra= get-user-env? gid= gpu-bind= gpu-freq= gres-flags= help,h hint= mcs-label= mem-bind= mem-update= network=
  ntasks-per-core= ntasks-per-socket= oom-kill-step? oversubscribe,s partition,p= power= profile= propagate? qos,q= reboot
  resources= resv-ports? runtime= segment= spread-segments stepmgr switches= threads-per-core= time-min= tres-bind= usage
  verbose,v version,V wckey=`

export const SBATCH_OPTIONS: readonly OptionSpec[] = [READ, IGNORED].flatMap((list) =>
  Array.from(list.matchAll(/([\w-]+)(?:,(\w))?([=?]?)/g), ([, name = '', letter, mark]): OptionSpec => ({
    name,
    letter,
    value: mark === '=' ? 'required' : mark === '?' ? 'optional' : 'none',
    isIgnored: list === IGNORED,
  })),
)

/** Undocumented and former names. */
const ALIASES: Readonly<Record<string, string>> = {
  cluster: 'clusters',
  mem_bind: 'mem-bind',
  'ntasks-per-tres': 'ntasks-per-gpu',
  share: 'oversubscribe',
  'tasks-per-node': 'ntasks-per-node',
  workdir: 'chdir',
}

/** Options added after Slurm 22.05 that would make an abbreviation from that version ambiguous. */
const RECENT = /^(consolidate-segments|container-id|external|extra|resources|resv-ports|spread-segments)$/

/** Returns the options that a long name or its abbreviation can mean. */
export function optionsNamed(written: string): readonly OptionSpec[] {
  const names = [...SBATCH_OPTIONS.map(({ name }) => name), ...Object.keys(ALIASES)]
  const matching = names.includes(written) ? [written] : names.filter((name) => name.startsWith(written))
  const older = matching.filter((name) => !RECENT.test(name))
  const meant = (older.length === 1 ? older : matching).map((name) => ALIASES[name] ?? name)
  return SBATCH_OPTIONS.filter(({ name }) => meant.includes(name))
}

/** Options that ask for something without which the job would give a different result. */
export const REFUSED_OPTIONS: Readonly<Record<string, string>> = {
  bb: 'there are no burst buffers; stage the files with `#ROOST stage`',
  bbf: 'there are no burst buffers; stage the files with `#ROOST stage`',
  external: 'there are no external nodes',
  uid: 'a job always belongs to the member who submits it',
  wrap: 'use this option on the command line, instead of a script',
}

/** Returns the variable that is named after an option: `SBATCH_JOB_NAME`. */
export function variableOf(prefix: string, option: string): string {
  return `${prefix}_${option.toUpperCase().replaceAll('-', '_')}`
}

/** The environment variables that set options. */
export const INPUT_VARIABLES: Readonly<Record<string, string>> = {
  ...Object.fromEntries(
    `account acctg-freq batch clusters constraint container container-id core-spec cpus-per-gpu delay-boot distribution
    error exclusive export get-user-env gpu-bind gpu-freq gpus gpus-per-node gpus-per-task gres gres-flags hint ignore-pbs
    input job-name mem-bind mem-per-cpu mem-per-gpu network no-kill no-requeue open-mode output overcommit partition power
    profile qos requeue reservation runtime signal spread-job thread-spec threads-per-core tres-bind tres-per-task
    use-min-nodes wait wait-all-nodes wckey`
      .split(/\s+/)
      .map((option) => [variableOf('SBATCH', option), option]),
  ),
  SBATCH_ARRAY_INX: 'array',
  SBATCH_MEM_PER_NODE: 'mem',
  SBATCH_REQ_SWITCH: 'switches',
  SBATCH_SEGMENT_SIZE: 'segment',
  SBATCH_TIMELIMIT: 'time',
}
