import { malformedJob, type FieldReader } from '../fields/index.ts'

/** The name of the input that holds a job's secret values. No staged file can have it, because it is absolute. */
export const SECRETS_INPUT = '/secrets'

const SECRETS_COUNT_MAX = 1_000
const SECRET_NAME_CHARS_MAX = 256

/** Reads `secrets`, the names of the variables whose values travel outside the description. */
export function readSecretNames(job: FieldReader): readonly string[] | undefined {
  const names =
    typeof job.take('secrets') === 'string'
      ? [job.scalar('secrets', SECRET_NAME_CHARS_MAX)]
      : job.texts('secrets', { countMax: SECRETS_COUNT_MAX, charsMax: SECRET_NAME_CHARS_MAX })
  for (const [index, name] of names.entries()) {
    // Do not repeat an invalid name: it is probably the value.
    if (!/^[A-Za-z_]\w*$/.test(name) || name === '__proto__')
      throw malformedJob(['secrets', index], 'expected only the name of a variable; export its value before you submit')
    if (name.startsWith('ROOST_'))
      throw malformedJob(['secrets', index], 'variables that start with `ROOST_` are reserved')
  }
  return names.length === 0 ? undefined : [...new Set(names)]
}

/** Returns the inputs that belong in a sandbox. */
export function withoutSecrets<Input extends { readonly name: string }>(inputs: readonly Input[]): readonly Input[] {
  return inputs.filter(({ name }) => name !== SECRETS_INPUT)
}
