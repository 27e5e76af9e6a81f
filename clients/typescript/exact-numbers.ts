import { RoostError } from '../../overlay/index.ts'

/** Throws `JOB_MALFORMED` for a number in a job's `env` or `labels` that JavaScript may already have rounded. */
export function requireExactNumbers(job: unknown): void {
  for (const field of ['env', 'labels'])
    for (const [name, value] of Object.entries(Object(Object(job)[field])))
      if (typeof value === 'number' && mayBeRounded(value))
        throw new RoostError(
          'JOB_MALFORMED',
          `${field}.${name}: ${value} is too large for a number to keep its digits`,
          {
            hint: 'pass the value as a string',
          },
        )
}

/** Returns true beyond 2^53, except for a short number in scientific notation, such as 6.02e+23. */
function mayBeRounded(value: number): boolean {
  return Math.abs(value) > Number.MAX_SAFE_INTEGER && !/^-?\d(\.\d{1,11})?e/.test(String(value))
}
