import { RoostError } from '../../../overlay/index.ts'

/** A container's root directory and the environment variables that its image sets. */
export interface Image {
  readonly root: string
  readonly env: Readonly<Record<string, string>>
  /** The image's working directory, unless it is the root. Only a job with `overlay` starts there. */
  readonly workdir?: string | undefined
}

/** Creates an image error. The owner sees only the message, so `why` should include the fix. */
export function unusable(image: string, why: string, cause?: unknown): RoostError {
  return new RoostError('UNIT_FAILED', `image ${image} cannot be used: ${why}`, { data: { image }, cause })
}
