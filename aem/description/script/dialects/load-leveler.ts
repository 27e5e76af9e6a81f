import { posix } from 'node:path'
import { nearest } from '../../../../overlay/index.ts'
import { quote } from '../../shell.ts'
import { invalid, unsupported, type OptionValue } from '../sbatch/index.ts'
import { lookUp, readResources, type Handlers } from './option-lines.ts'
import { unquote, type Dialect, type Line, type Translation } from './translation.ts'
import { bytesOf, calendarTime, countOf, isYes, JOB_NUMBER, secondsOf } from './values.ts'

export const LOAD_LEVELER: Dialect = {
  system: 'LoadLeveler',
  name: '# @',
  prefix: /^#\s*@\s*(?=\w[\w.]*\s*=|queue\s*(#|$))/i,
  readsWholeScript: true,
  // Documentation comments such as `# @author = ...` have the same form.
  isMeant: (lines) => lines.some(({ text }) => /^(queue\s*(#|$)|wall_clock_limit|job_type|total_tasks)/i.test(text)),
  split: splitSteps,
  read,
}

/** Each step of a script is parsed and submitted separately. */
const STEPS_COUNT_MAX = 100
const MAIL_TYPES = { always: 'ALL', error: 'FAIL', start: 'BEGIN', complete: 'END', never: 'NONE' }
/** Stands for a `%` that starts an sbatch placeholder. */
const MARK = '\uE000'

function isQueue({ text }: Line): boolean {
  return /^queue\s*(#|$)/i.test(text)
}

/** Returns, for each `queue`, all lines up to it, because a step inherits the keywords of the steps before it. */
function splitSteps(lines: readonly Line[]): readonly (readonly Line[])[] {
  const ends = lines.flatMap((line, index) => (isQueue(line) ? index + 1 : [])).slice(0, STEPS_COUNT_MAX)
  return [...ends.slice(0, -1).map((end) => lines.slice(0, end)), lines]
}

function read(lines: readonly Line[], job: Translation): void {
  const keywords = new Map<string, OptionValue>()
  const earlierSteps: string[] = []
  const last = lines.findLastIndex(isQueue)
  for (const [index, line] of lines.entries()) {
    const [, written = '', value = ''] = /^([\w.]+)\s*=?(.*)$/.exec(line.text.replace(/\s#.*/, '')) ?? []
    const origin = { ...line.origin, name: written }
    if (last !== -1 && index > last) job.draft.note(origin, 'ignored because it comes after the last `queue`')
    else if (!isQueue(line)) keywords.set(written.toLowerCase(), { value: value.trim(), origin })
    else if (index < last) {
      if (earlierSteps.push(keywords.get('step_name')?.value ?? '') === STEPS_COUNT_MAX)
        throw job.draft.fault(origin, `a script can have at most ${STEPS_COUNT_MAX} steps`)
      for (const name of ['step_name', 'dependency']) keywords.delete(name)
    }
  }
  const step = String(earlierSteps.length)
  const expand = expander(keywords, step, job)
  const handlers = { ...resourceHandlers(job), ...jobHandlers(job, earlierSteps) }
  for (const [name, { value, origin }] of keywords)
    job.at(origin, () => {
      const handler = lookUp(handlers, name)
      const guess = nearest(
        name,
        Object.keys(handlers).flatMap((names) => names.split(' ')),
      )
      if (!handler) return guess ? job.note(`ignored; did you mean \`${guess}\`?`) : job.ignore()
      const text = expand(value)
      if (text.includes(MARK) && !/^(input|output|error|job_name|comment)$/.test(name))
        throw unsupported('the job id can be used only in the names of files')
      if (text !== '') handler(text, value)
    })
  const stepName = keywords.get('step_name')?.value
  if (stepName) job.set('job-name', stepName)
  // LoadLeveler would discard a stream that has no file.
  job.defaultStream('output', '%x.%j.out')
  job.defaultStream('error', '%x.%j.err')
  if (job.get('mail-user') && !job.get('mail-type')) job.set('mail-type', 'END')
  Object.assign(job.variables, {
    LOADLBATCH: 'yes',
    LOADL_STEP_ID: `roost.${JOB_NUMBER}.${step}`,
    LOADL_STEP_NAME: quote(stepName ?? step),
    LOADL_STEP_INITDIR: '"$PWD"',
    LOADL_TOTAL_TASKS: '"$ROOST_TASKS"',
    LOADL_HOSTFILE: '"$ROOST_TASKFILE"',
    LOADL_PROCESSOR_LIST: '"$(xargs <"$ROOST_TASKFILE")"',
  })
}

/** Returns a function that expands `$(NAME)`, which is a built-in variable or another keyword. */
function expander(
  keywords: ReadonlyMap<string, OptionValue>,
  step: string,
  job: Translation,
): (text: string) => string {
  const { host = 'roost', user = 'user', env } = job.invocation
  const name = String(job.draft.get(['name']))
  const builtIn = {
    'jobid cluster': `${MARK}j`,
    'stepid process step_name': step,
    'host hostname schedd_host schedd_hostname': host,
    'job_name executable base_executable': posix.basename(keywords.get('executable')?.value ?? name),
    home: env?.['HOME'] ?? '~',
    user,
  }
  return (written) => {
    let text = written
    for (let count = 0; count < 50; count++) {
      const [found, variable = ''] = /\$\((\w+)\)/.exec(text) ?? []
      if (found === undefined) return text
      const value = keywords.get(variable.toLowerCase())?.value ?? lookUp(builtIn, variable.toLowerCase())
      if (value === undefined) throw invalid(`unknown variable \`${found}\``)
      text = text.replace(found, () => value)
    }
    throw invalid('the variables refer to each other')
  }
}

function resourceHandlers(job: Translation): Handlers {
  const first = (pair: string): string => pair.split(',')[0]?.trim() ?? ''
  const consumables = (per: 'task' | 'node') => (list: string) =>
    readResources(list.replaceAll(' ', '').replaceAll('(', '=').split(/\),?/), job, {
      consumablecpus: (count) => job.set(per === 'task' ? 'cpus-per-task' : 'mincpus', countOf(count)),
      consumablememory: (size) => (job.memory.limit = { bytes: bytesOf(size, 'm'), per }),
      'gpu gpus': (count) => job.set(`gpus-per-${per}`, countOf(count, 0)),
    })
  return {
    wall_clock_limit: (limits) => job.limitTime(secondsOf(first(limits))),
    'cpu_limit job_cpu_limit': (limits) => job.limitCpuTime(secondsOf(first(limits))),
    'node bg_size': (range) => job.set('nodes', range.replace(/^,/, '1,').replace(/\s*,\s*/, '-')),
    total_tasks: (count) => job.set('ntasks', count),
    tasks_per_node: (count) => job.set('ntasks-per-node', count),
    cpus_per_task: (count) => job.set('cpus-per-task', count),
    gpus_per_node: (count) => job.set('gpus-per-node', count),
    parallel_threads: (count) => {
      job.variables['OMP_NUM_THREADS'] = String(countOf(count))
      job.set('cpus-per-task', count)
    },
    resources: consumables('task'),
    node_resources: consumables('node'),
    node_usage: (usage) => job.toggle('exclusive', /not_shared/i.test(usage)),
    'requirements preferences features': (text) => job.ignoreSelector(text),
    task_geometry: () => {
      throw unsupported('use `node` and `tasks_per_node`')
    },
  }
}

function jobHandlers(job: Translation, earlierSteps: readonly string[]): Handlers {
  const withoutId = (text: string): string => unquote(text).replaceAll(`${MARK}j`, '')
  return {
    job_name: (name) => {
      job.set('job-name', withoutId(name))
      job.variables['LOADL_JOB_NAME'] = quote(withoutId(name))
    },
    // The name is read separately, and the other keywords imply the type.
    'step_name job_type': () => {},
    comment: (text) => job.set('comment', withoutId(text)),
    'input output error': (path) =>
      job.set(
        job.origin.name.toLowerCase(),
        job
          .expandPath(unquote(path))
          .replaceAll(/%(?!j)/g, '%%')
          .replaceAll(MARK, '%'),
      ),
    initialdir: (path) => job.set('chdir', job.expandPath(path)),
    executable: (path) => (job.script = `#!/bin/sh\nexec ${quote(path.includes('/') ? path : `./${path}`)} "$@"\n`),
    arguments: (words) => (job.args = (words.match(/(?:"[^"]*"|'[^']*'|\S)+/g) ?? []).map(unquote)),
    shell: (shell) => (job.shell = shell),
    environment: (list) => {
      for (const entry of list.split(';').map((one) => one.trim()))
        if (/^copy_all$/i.test(entry)) job.exported.all = true
        else if (/^![A-Za-z_]\w*$/.test(entry)) job.withheld.push(entry.slice(1))
        else if (entry !== '') job.exportOne(entry.replace(/^\$/, ''))
    },
    notification: (value) => job.set('mail-type', lookUp(MAIL_TYPES, value.toLowerCase()) ?? value),
    notify_user: (address) => job.set('mail-user', address),
    hold: () => job.set('hold'),
    restart: (value) => job.toggle('no-requeue', !isYes(value)),
    startdate: (text) => {
      const [, month, day, year, hour = '0', minute = '0'] =
        /^(?:(\d+)\/(\d+)\/(\d+))?\s*(?:(\d+):(\d+)(?::\d+)?)?$/.exec(text) ?? []
      job.set('begin', year ? calendarTime([year, month, day, hour, minute].map(Number), job.invocation) : text)
    },
    dependency: (text) => {
      if (text.includes('&&') && text.includes('||')) throw unsupported('use either `&&` or `||`, not both')
      if (text.includes('||')) job.draft.set(['after-mode'], 'any', job.origin)
      for (const part of text.replaceAll(/[\s()]/g, '').split(/&&|\|\|/)) {
        const [, step = '', comparison = ''] = /^([\w.]+)([=!>]+)0$/.exec(part) ?? []
        const on = lookUp({ '==': 'done', '!= >': 'failed', '>=': 'any' }, comparison)
        if (!on) throw unsupported('a step can be compared only with 0, using `==`, `!=`, `>` or `>=`')
        if (!earlierSteps.includes(step)) throw invalid(`no earlier step is named \`${step}\``)
        job.draft.append(['after'], { job: step, on }, job.origin)
      }
    },
  }
}
