import { Abort, type AbortSignalLike } from '../../../overlay/index.ts'

/** An abort signal that can be triggered directly and also follows a parent signal. */
export class LinkedAbort extends Abort {
  constructor(whole: AbortSignalLike) {
    super()
    if (whole.aborted) this.abort()
    else whole.addEventListener('abort', () => this.abort())
  }
}
