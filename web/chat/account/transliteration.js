// Transliteration: writes Cyrillic, Arabic, Devanagari and kana in Latin letters, well enough to suggest a user name.
// Chinese characters stay: their table is larger than the sign-in page, and Japanese names have no fixed reading.

/** Each word has some letters, followed by their Latin form. Letters without one are left out. */
const TABLE = `
  аa бb вv гґg дd еёэєe жzh зz иіїi йыy јj кk лl љlj мm нn њnj оo пp рr сs тt уўu фf хkh цts чћch ђџdj шsh щshch ъь юyu яya
  اأآىةعa إيیئےi بb پp تطٹt ثth جj چch حهہھh خkh دضڈd ذdh رڑr زظz ژzh سصs شsh غgh فf قq كکk گg لl مm نںn وؤu ءـ
  अआाa इईिीi उऊुूu ऋृri एेe ऐैai ओऑोॉo औौau कk खkh गg घgh चछch जj झjh टतt ठथth डदd ढधdh ङञणनंँn पp फph बb भbh मm
  यy रr लळl वv शषsh सs हःh
  あぁa いぃi うぅu えぇe おぉをo かka きki くku けke こko がga ぎgi ぐgu げge ごgo さsa しshi すsu せse そso ざza じぢji ずづzu
  ぜze ぞzo たta ちchi つtsu てte とto だda でde どdo なna にni ぬnu ねne のno はha ひhi ふfu へhe ほho ばba びbi ぶbu べbe
  ぼbo ぱpa ぴpi ぷpu ぺpe ぽpo まma みmi むmu めme もmo やya ゆyu よyo らra りri るru れre ろro わwa んn ゔvu ー`;

const LATIN = new Map(
  [...TABLE.matchAll(/([^a-z\s]+)([a-z]*)/g)].flatMap(([, letters, latin]) =>
    Array.from(letters, (letter) => [letter, latin]),
  ),
);

/** Distance from a hiragana to its katakana. */
const KATAKANA_OFFSET = 0x60;

/** @param {string} text In lower case. */
export function transliterate(text) {
  return (
    text
      .normalize("NFKC")
      .replace(/[ァ-ヴ]/g, (kana) => String.fromCharCode(kana.charCodeAt(0) - KATAKANA_OFFSET))
      // Inside a word, a Devanagari consonant without a vowel sign is followed by an a.
      .replace(/[क-ह]\u093c?(?=[\u0901-\u0939])/g, "$&a")
      // These Arabic vowels are consonants at the start of a word.
      .replace(/(?<!\S)[يیو]/g, (letter) => (letter === "و" ? "w" : "y"))
      .replace(/./g, (letter) => LATIN.get(letter) ?? letter)
      // Small kana change their neighbours: きょ is kyo, しょ is sho, and った is tta.
      .replace(/(sh|ch|j)?i([ゃゅょ])/g, (_, start = "y", small) => start + "auo"["ゃゅょ".indexOf(small)])
      .replace(/っ(.?)/g, "$1$1")
  );
}
