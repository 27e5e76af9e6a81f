import { z } from 'zod'

/** The fields with which the web console makes a submission safe to repeat. */
export const PAGE_KEY_FIELDS = {
  /** A random idempotency key, which the page sends again if it has not learned the outcome. */
  key: z.string().max(64).optional(),
  isNewKey: z.boolean().default(false),
}
