export interface FormField {
  /** The field's path in a job file. */
  readonly path: string
  readonly label: string
  readonly placeholder: string
  /** Rejects a bare number, which a job file would read as bytes or seconds. */
  readonly needsUnit?: true
}

export const FORM_FIELDS: readonly FormField[] = [
  { path: 'name', label: 'Name', placeholder: 'From the command' },
  { path: 'cores', label: 'Cores', placeholder: '1' },
  { path: 'memory', label: 'Memory', placeholder: 'such as 4GiB', needsUnit: true },
  { path: 'gpus', label: 'GPUs', placeholder: 'None' },
  { path: 'limits.time', label: 'Time limit', placeholder: 'such as 2h', needsUnit: true },
  { path: 'nodes', label: 'Machines', placeholder: '1' },
  { path: 'array', label: 'Array', placeholder: 'such as 1-100' },
  { path: 'where', label: 'Requirements', placeholder: 'such as Cores >= 8' },
  { path: 'container', label: 'Container', placeholder: 'such as docker://python:3' },
]

export type FormValues = Readonly<Record<string, string>>

/** An error in one field of the form. */
export class FieldError extends Error {
  readonly path: string

  constructor(path: string, message: string) {
    super(message)
    this.path = path
  }
}

/** Writes the form as a job file in JSON. The daemon checks the values. */
export function jobFileOf(values: FormValues): string {
  const run = values['run'] ?? ''
  if (run.trim() === '') throw new FieldError('run', 'Enter a command.')
  const job: Record<string, unknown> = { run }
  for (const { path, needsUnit, placeholder } of FORM_FIELDS) {
    const value = values[path]?.trim()
    if (!value || (path === 'gpus' && value === '0')) continue
    if (needsUnit && /^[\d.]+$/.test(value)) throw new FieldError(path, `Add a unit, ${placeholder}.`)
    const [name = '', inner] = path.split('.')
    job[name] = inner ? { [inner]: value } : value
  }
  return JSON.stringify(job)
}

/** Parses lines of `NAME=value`. */
export function secretsOf(text: string): Record<string, string> {
  const entries = text.split('\n').flatMap((line, at) => {
    const [, name, value] = /^\s*([A-Za-z_]\w*)=(.*)$/.exec(line) ?? []
    if (name === undefined && line.trim() !== '')
      throw new FieldError('secrets', `Line ${at + 1}: expected NAME=value.`)
    return name === undefined ? [] : [[name, value]]
  })
  return Object.fromEntries(entries)
}

export function secretNamesIn(text: string): string[] {
  return text.match(/(?<=^\s*)[A-Za-z_]\w*(?==|$)/gm) ?? []
}
