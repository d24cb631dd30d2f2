// Lines of a WhatsApp export: the time at the start of each message, in the forms of many countries.

/** @typedef {import("./archive.js").DateOrder} DateOrder */

/**
 * Start of a message.
 *
 * @typedef {object} Head
 * @property {string} text The start as it was written.
 * @property {string} rest Everything after it.
 * @property {readonly [number, number, number]} date Its three numbers, in the order of the export.
 * @property {boolean} isYearFirst
 * @property {readonly [number, number, number]} time Hour of 24, minute and second.
 * @property {string} separator
 */

/** Invisible marks for the direction of a text. */
export const MARKS = /[\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/g;

const DATE = String.raw`(\d{1,4})([./-]) ?(\d{1,2})\2 ?(\d{1,4})\.?[,،]? ?`;
// Some countries write `2:05 PM`, others `下午2:05`, `14.05` or `kl. 14.05`.
const TIME = String.raw`([^\d\[\]]{0,10}?)(\d{1,2})[:.](\d{2})(?:[:.](\d{2}))? ?([^\d\[\]]{0,10}?)`;
/** `[24.12.20, 14:05:33] Ann: …`, as iPhones write it. */
const IN_BRACKETS = new RegExp(String.raw`^\[${DATE}${TIME}\] ?`);
/** `24/12/20, 14:05 - Ann: …`, as Android writes it. */
const WITH_DASH = new RegExp(String.raw`^${DATE}${TIME} [-–] `);

const AFTERNOON = /^(p(?!g)|μ|م|ب|下午|晚上|中午|午後|오후|ös|ch|nachm)/i;
const MORNING = /^(a|pg|π|ص|ق|上午|凌晨|清晨|早上|午前|오전|öö|sa|vorm)/i;

/**
 * Finds the time at the start of a line. Returns `undefined` for a line that continues a message.
 *
 * @param {string} line
 * @param {boolean} [isBracketed] Form of the first message. All others have the same one.
 * @returns {Head | undefined}
 */
export function headOf(line, isBracketed) {
  const plain = line
    .slice(0, 80)
    .replace(MARKS, "")
    .replace(/[\u00a0\u2009\u202f]/g, " ")
    .replace(/[\u0660-\u0669\u06f0-\u06f9]/g, (digit) => String(digit.charCodeAt(0) % 16));
  const found = (isBracketed !== false && IN_BRACKETS.exec(plain)) || (isBracketed !== true && WITH_DASH.exec(plain));
  if (!found) return undefined;
  const [start, first = "", separator = "", second, third, before = "", hour, minute, seconds = "0", after = ""] =
    found;
  const half = before.trim() || after.trim();
  const end = endOf(line, start.length);
  const time = /** @type {const} */ ([hourOf(Number(hour), half), Number(minute), Number(seconds)]);
  if (time[0] > 23 || time[1] > 59 || time[2] > 60) return undefined;
  return {
    text: start,
    rest: line.slice(end),
    separator,
    time,
    date: [Number(first), Number(second), Number(third)],
    isYearFirst: first.length === 4,
  };
}

/** Whether the line begins with a bracket, as all messages of an iPhone do. @param {Head} head */
export const isBracketed = ({ text }) => text.startsWith("[");

/** Place in a line behind some visible characters. @param {string} line @param {number} count */
function endOf(line, count) {
  let end = 0;
  for (let visible = 0; visible < count; end++) {
    if (!/[\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/.test(line.charAt(end))) visible++;
  }
  return end;
}

/** @param {number} hour @param {string} half Half of the day, such as `PM`. Empty with 24 hours. */
function hourOf(hour, half) {
  if (AFTERNOON.test(half) && hour < 12) return hour + 12;
  return MORNING.test(half) && hour === 12 ? 0 : hour;
}

/**
 * Time of a message in milliseconds, or `NaN` if the date does not exist in this order.
 *
 * @param {Head} head
 * @param {DateOrder} order
 */
export function timeOf({ date: [a, b, c], time }, order) {
  const [day, month, short] = order === "dmy" ? [a, b, c] : order === "mdy" ? [b, a, c] : [c, b, a];
  // Thailand counts the years from 543 BC.
  const year = short < 100 ? 2000 + short : short > 2500 ? short - 543 : short;
  const date = new Date(year, month - 1, day, ...time);
  return date.getMonth() === month - 1 && date.getDate() === day ? date.getTime() : NaN;
}

/**
 * Finds the order of day, month and year: the one in which all dates exist, none is in the future, and the messages are
 * in the order of their times. Returns two orders if both are possible.
 *
 * @param {readonly Head[]} heads
 * @param {number} now
 * @returns {DateOrder[]}
 */
export function ordersOf(heads, now) {
  if (heads[0]?.isYearFirst) return ["ymd"];
  if (heads[0]?.separator === ".") return ["dmy"];
  /** @type {Map<DateOrder, number>} */
  const faults = new Map();
  for (const order of /** @type {const} */ (["dmy", "mdy", "ymd"])) {
    let last = 0;
    let count = 0;
    for (const head of heads) {
      const at = timeOf(head, order);
      if (!(at < now + 2 * 86_400_000)) count += 100;
      // A message that was sent late can be a few minutes out of its order.
      else if (at < last - 3_600_000) count++;
      if (at) last = at;
    }
    faults.set(order, count);
  }
  const least = Math.min(...faults.values());
  const best = [...faults.keys()].filter((order) => faults.get(order) === least);
  const isSame = best.length > 1 && heads.every((head) => timeOf(head, "dmy") === timeOf(head, "mdy"));
  // Two digits of a year come first only where nothing else is possible.
  return isSame ? ["dmy"] : best.slice(0, 2).filter((order, index) => !index || order !== "ymd");
}
