// Phrases that WhatsApp itself writes into an export. An entry with an unknown phrase is imported, or gives a warning.

export const OMITTED =
  /\bomi[st]|omess|omesso|weggelassen|ausgeschlossen|weggelaten|ocult|пропущ(?!енный)|отсутств|pomini|edilmedi|省略|略去|생략|除外|محذوف|excluid|absente|без медиа|без медіа|tidak disertakan|utelat|uteläm|udeladt|jätetty pois|vynech|הושמט|לא נכללה|استبعاد|मीडिया के बिना|メディアなし|忽略|제외/i;
export const EDITED =
  /[\s\u200e]+<(?:(?<=\u200e<)|(?=[^<>]*(?:m[ei][sn]sa[gjt]|mesaj|pesan|richt|сообщ|wiadomo|息)))[^<>:\n]*(?:edit|bearbeitet|modifi|bewerkt|изменен|düzenlendi|编辑|編輯|edytowa)[^<>\n]*>$/i;
export const DELETED = new RegExp(
  `^(?:${[
    "this message was deleted",
    "you deleted this message",
    "diese nachricht wurde gelöscht",
    "du hast diese nachricht gelöscht",
    "se eliminó este mensaje",
    "eliminaste este mensaje",
    "este mensaje fue eliminado",
    "ce message a été supprimé",
    "vous avez supprimé ce message",
    "(?:essa |esta )?mensagem (?:foi )?apagada",
    "você apagou esta mensagem",
    "apagaste esta mensagem",
    "questo messaggio è stato eliminato",
    "hai eliminato questo messaggio",
    "dit bericht is verwijderd",
    "(?:je|u) hebt dit bericht verwijderd",
  ].join("|")})\\.?$`,
  "i",
);

/** Label behind the name of an attached file. */
export const FILE_LABEL =
  /attached|angehängt|adjunto|anexado|joint|allegato|bijgevoegd|terlampir|ekli|файл|附件|添付|مرفق/i;

/** @param {string[]} patterns */
const anyOf = (patterns) => new RegExp(patterns.join("|"), "iu");

/** Phrases of notes that people hardly write: on encryption, calls, deletions and the settings of a group. */
export const NOTE_PHRASE = anyOf([
  "end-to-end.(encrypt|versleutel)|(crittografati|secara) end-to-end|ende-zu-ende-verschlüssel|uçtan uca şifre",
  "cifrados? de extremo a extremo|chiffrés de bout en bout|criptografia de ponta a ponta|сквозным шифрованием",
  "端到端加密|端對端加密|エンドツーエンド|종단간|एंड-टू-एंड|مشفرة تمام",
  "security code (with .+ )?changed|sicherheitsnummer für|código de seguridad con|code de sécurité avec",
  "^(missed |silenced )?(group )?(voice|video) call($|[.,])|^(verpasster )?(sprach|video)anruf($|[.,])",
  "^(video)?llamada( de voz)? perdida|^appel (vocal|vidéo) manqué|^(chamada|ligação) de (voz|vídeo) perdida",
  "^пропущенный (аудио|видео)звонок|^(данное сообщение удалено|pesan ini (telah )?dihapus|bu mesaj silindi)",
  "created (this |the )?group|(changed|deleted) (the subject (from|to)|the group (name|description)|this group.s)",
  "joined using (this|a) group|changed their phone number|turned o(n|ff) disappearing messages|pinned a message$",
  "^you.re (now|no longer) an admin|^you (left|were added)$|(added|removed) you$| is a contact[.]?$|blocked this contact",
  "(die gruppe|den betreff|den gruppennamen|das gruppenbild|die gruppenbeschreibung) .*(erstellt|geändert)",
  "creó el grupo|cambió el asunto|créé le groupe|criou o grupo|creato il gruppo|создал\\S* группу|membuat grup",
]);

/** Start of a note about a group of a community, up to the colon before the community's name. */
export const COMMUNITY_NOTE = anyOf([
  " group .*(in|to|from|of) (the|this|a) community$|^welcome to the community$",
  " (added|removed|invited) (.+ )?(to|from) (the|this|a) community$",
  " gruppe .*(der|zur) community( \\p{Ll}+)?$| grupo .*(la comunidad|[dn]?a comunidade)$| groupe .*la communauté$",
  " gruppo .*(nella|della) community$| groep .*de community$| grup .*komunitas$| групп.* сообществ\\S*$",
]);

/** Signs that a person has written a text: no note asks, exclaims, or speaks in the first person. */
export const PERSONAL = /[?!？！؟]$|^(I(?! messaggi)|We|Ich|Wir)\b/;

/** Verbs of notes about members. People write them, too, so they count only with a further sign. */
export const MEMBER_VERB = anyOf([
  " (added|removed)( |$)| (left|joined)[.]?$| (hinzugefügt|entfernt|verlassen|beigetreten)[.]?$",
  "añadió a|eliminó a|salió del grupo|se unió|a ajouté|a retiré|est parti|adicionou|removeu| saiu$",
  "ha aggiunto|ha rimosso|ha abbandonato|toegevoegd|groep verlaten|добавил|покинул|menambahkan| keluar$",
]);

/** Fixed parts of notes whose further wording differs between releases of WhatsApp. */
export const LONG_NOTE = anyOf([
  "^(\\S+ ){0,3}(messag[ei]s?|mensajes|mensagens|nachrichten|berichten|pesan|mesajlar|сообщения) (and|to this|you send|y|e|et|und|en|dan|ve|и) .{25}",
  "^([消信訊]息[和与與及]通[话話]|メッセージと通話|메시지와 통화|मैसेज और कॉल|الرسائل والمكالمات)",
  "^(your security code|deine sicherheitsnummer|(cambió )?tu código de seguridad|votre code de sécurité)",
  "changed this group.s settings|turned on disappearing messages[.] |se unió .*enlace",
]);

/** Hint or length of a call at the end of a note. */
export const NOTE_ENDING =
  /[.,]\s(?:\u200e.*|(?:Tap|Click) to .*|Tippe.*|Zum .*|No answer|(?:\d+\s(?:se[ck]|min|hr)\w*\.?\s?)+(?:•.*)?)$/;

/** Words that notes have besides their phrase. */
export const NOTE_WORDS = new Set(
  `a and from icon invite link new number this to un was were you
  dich die der du hast hat ist bist mit dem dieser und von wurde zu über den
  al de del e el este te y avez en et vous o você ha hai il gruppo grupo ti
  hebt heeft je u а и вас группу dan ini`.split(/\s+/),
);
