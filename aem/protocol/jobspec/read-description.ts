import type { JobDescription } from './description.ts'
import { JOB_FIELDS, type JobField } from './job-fields.ts'
import { checkTransfers, checkVolumes } from './staging/index.ts'
import { FieldReader, malformedJob } from './fields/index.ts'
import { PATH_CHARS_MAX } from './limits.ts'

const FIELDS = Object.entries<JobField>(JOB_FIELDS)

/**
 * Validates a description parsed from YAML or JSON. Throws `JOB_MALFORMED`, or `JOB_FIELD_UNSUPPORTED` for a planned
 * field. `data.path` locates the error, as in `['limits', 'time']`, and is empty for the whole description. A syntax
 * error in `where` or `rank` is `EXPRESSION_MALFORMED`, with the line and column inside the expression.
 */
export function readDescription(value: unknown): JobDescription {
  const job = FieldReader.of(value, [], 'a job description must be a mapping with at least `run: ...`')
  const description = readFields(job)
  const { run, reserve, attached, checkpoint, secrets } = description
  job.refuseOthers({})
  // Check this after unknown fields, since one of them may be a misspelt `run`.
  if (run === '' && !reserve && !attached)
    throw malformedJob([], 'a job needs `run`: a shell command, or a list of a program and its arguments')
  checkVolumes(description)
  checkTransfers(description, PATH_CHARS_MAX)
  if (description.mounts && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['mounts'],
      `${checkpoint.tool} cannot restore files in a mount; use \`checkpoint: true\` instead`,
    )
  if (description.tasks && description.nodes > 1 && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['checkpoint', 'with'],
      `${checkpoint.tool} cannot save tasks on several nodes; let the ranks save on \`checkpoint.signal\` instead`,
    )
  if (secrets && checkpoint?.tool !== undefined)
    throw malformedJob(
      ['secrets'],
      `${checkpoint.tool} would save the secrets to disk; use \`checkpoint: true\` instead, or give a batch script \`--export=NONE\` and \`--env\``,
    )
  if (/[\n\r]/.test(description.name)) throw malformedJob(['name'], 'the name must be a single line')
  return description
}

function readFields(job: FieldReader): JobDescription {
  const description = {} as JobDescription & Record<string, unknown>
  for (const [name, field] of FIELDS) {
    const value = field.read(job, description)
    if (value !== undefined) description[name] = value
  }
  return description
}
