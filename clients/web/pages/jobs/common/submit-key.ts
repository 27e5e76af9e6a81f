import { ApiError } from '../../../lib/api-error.ts'

/** Gives each submission an idempotency key, and keeps it for as long as the submission may have taken effect unseen. */
export class SubmitKey {
  #key: string | undefined

  async use<Reply>(send: (fields: { key: string; isNewKey: boolean }) => Promise<Reply>): Promise<Reply> {
    const isNewKey = this.#key === undefined
    // `randomUUID` needs a secure context.
    this.#key ??= crypto.getRandomValues(new Uint32Array(4)).join('-')
    try {
      const reply = await send({ key: this.#key, isNewKey })
      this.reset()
      return reply
    } catch (thrown) {
      // The refusal of a retry says nothing about the first try.
      if (isNewKey && thrown instanceof ApiError && thrown.certain) this.reset()
      throw thrown
    }
  }

  /** Makes the next submission a different job. */
  reset(): void {
    this.#key = undefined
  }
}
