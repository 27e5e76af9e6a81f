/**
 * Expressions come from other nodes, so their size and evaluation cost are limited. Exceeding a parsing limit throws
 * `EXPRESSION_TOO_LARGE`; exceeding an evaluation limit produces an error value.
 */

/** The maximum length of an expression, in UTF-16 units. The longest seen in a real job is 3,000. */
export const EXPRESSION_CHARS_MAX = 65_536

/** The maximum length of a file of ads, in UTF-16 units. */
export const AD_CHARS_MAX = 4_194_304

/** The maximum number of syntax nodes in an expression. */
export const EXPRESSION_NODES_MAX = 20_000

/** The maximum number of syntax nodes in a file of ads. */
export const AD_NODES_MAX = 1_000_000

/** The maximum nesting of brackets, unary operators and conditionals. Each level uses a few parser stack frames. */
export const NESTING_DEPTH_MAX = 150

/** The maximum tree height, which limits recursion. The height of `a || b || ...` equals its length. */
export const EXPRESSION_HEIGHT_MAX = 1_000

/** The maximum total height of the trees along a chain of attribute references. */
export const EVALUATION_DEPTH_MAX = 1_500

/**
 * The step budget of an evaluation. A step is one syntax node, one list item, 8 characters created, 64 characters
 * compared or 4 regex instructions. A typical `where` takes 20 steps; the full budget takes about 50 ms on 2026
 * hardware.
 */
export const EVALUATION_STEPS_MAX = 300_000

/** The maximum length of a string created by an expression. */
export const TEXT_VALUE_CHARS_MAX = 1_048_576

/** The maximum length of a list created by an expression. */
export const LIST_ITEMS_MAX = 65_536
