import { quote } from '../../shell.ts'
import type { Invocation } from '../../invocation.ts'
import { invalid } from '../sbatch/index.ts'

/** Shell text for the job's number. All elements of an array have the same one. */
export const JOB_NUMBER = '"$ROOST_JOB_NUMBER"'

/** Returns a shell command that prints one line for each host. `fields` is awk code: `$2` is its name, `$1` its tasks. */
export function hostLines(fields: string): string {
  return `uniq -c "$ROOST_TASKFILE" | awk '{ print ${fields} }'`
}

/** Returns the variables with which `qsub` describes the submitter, such as `PBS_O_WORKDIR`. */
export function submitterVariables(prefix: string, { host, user }: Invocation): Record<string, string> {
  const values = {
    WORKDIR: '"$ROOST_FOLDER"',
    HOME: '"$HOME"',
    PATH: '"$PATH"',
    SHELL: '"$SHELL"',
    HOST: quote(host ?? ''),
    LOGNAME: quote(user ?? ''),
  }
  return Object.fromEntries(Object.entries(values).map(([name, value]) => [`${prefix}_O_${name}`, value]))
}

export function countOf(text: string, least = 1): number {
  if (!/^\d{1,9}$/.test(text) || Number(text) < least)
    throw invalid(`expected a whole number of at least ${least}, got \`${text}\``)
  return Number(text)
}

export function isYes(text: string): boolean {
  if (!/^(y|yes|true|1|n|no|false|0)$/i.test(text)) throw invalid(`expected yes or no, got \`${text}\``)
  return /^[yt1]/i.test(text)
}

/** Converts `[[[days:]hours:]minutes:]seconds`, in which fields may be empty. 0 means no limit. */
export function secondsOf(text: string): number {
  if (/^(infinity|unlimited|rlim_infinity)$/i.test(text)) return 0
  if (!/^(?=.*\d)(\d{0,9}:){0,3}\d{0,9}(\.\d+)?$/.test(text))
    throw invalid(`expected a time such as \`1:30:00\`, got \`${text}\``)
  const [seconds = 0, minutes = 0, hours = 0, days = 0] = text.split(':').map(Number).toReversed()
  return Math.ceil(((days * 24 + hours) * 60 + minutes) * 60 + seconds)
}

/** Converts a size such as `16gb`. A word, `w`, has 8 bytes. */
export function bytesOf(text: string, defaultUnit = ''): number {
  const [, count, scale = '', unit = ''] =
    /^(\d+(?:\.\d*)?|\.\d+)\s*([kmgtp]?)i?([bw]?)$/.exec(text.toLowerCase()) ?? []
  if (count === undefined) throw invalid(`expected a size such as \`512M\` or \`16G\`, got \`${text}\``)
  const exponent = ['', 'k', 'm', 'g', 't', 'p'].indexOf(scale + unit === '' ? defaultUnit : scale)
  return Math.ceil(Number(count) * 1024 ** exponent * (unit === 'w' ? 8 : 1))
}

/** Converts `[[[[CC]YY]MM]DD]hhmm[.SS]` to a time for `sbatch --begin`. */
export function qsubTime(text: string, invocation: Invocation): string {
  const [, digits, second = '00'] = /^((?:\d\d){2,6})(?:\.(\d\d))?$/.exec(text) ?? []
  if (digits === undefined) throw invalid('expected a time as `[[[[CC]YY]MM]DD]hhmm[.SS]`')
  return `${calendarTime((digits.match(/^\d{4}(?=\d{8})|\d\d/g) ?? []).map(Number), invocation)}:${second}`
}

/** Converts the last two to five of year, month, day, hour and minute to a time for `sbatch --begin`. */
export function calendarTime(fields: readonly number[], { nowMs = Date.now() }: Invocation): string {
  const now = new Date(nowMs)
  const [minute, hour, day, givenMonth, givenYear] = fields.toReversed()
  const pad = (number = NaN): string => String(number).padStart(2, '0')
  if (day === undefined) return `${pad(hour)}:${pad(minute)}`
  const month = givenMonth ?? ((now.getMonth() + (day < now.getDate() ? 1 : 0)) % 12) + 1
  const year =
    givenYear === undefined
      ? now.getFullYear() + (month <= now.getMonth() ? 1 : 0)
      : givenYear < 100
        ? 2000 + givenYear
        : givenYear
  return `${year}-${pad(month)}-${pad(day)}T${pad(hour)}:${pad(minute)}`
}

/** Returns the first index, last index and step of an array. */
export function rangeOf(indexes: string): { first: string; last: string; step: string } {
  const numbers = indexes.replaceAll(/[:%]\d+/g, '').match(/\d+/g) ?? ['0']
  return { first: numbers[0], last: numbers.at(-1) ?? '0', step: /:(\d+)/.exec(indexes)?.[1] ?? '1' }
}
