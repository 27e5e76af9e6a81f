import { Abort, type AbortSignalLike } from '../../../overlay/index.ts'

/** An abort signal that can be triggered directly and also follows a parent signal. */
export class LinkedAbort extends Abort {
  constructor(whole: AbortSignalLike) {
    super()
    const follow = (): void => this.abort()
    if (whole.aborted) follow()
    else whole.addEventListener('abort', follow)
    // A read links one signal per chunk, and its own would otherwise keep them all.
    this.addEventListener('abort', () => whole.removeEventListener('abort', follow))
  }
}
