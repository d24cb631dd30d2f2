//! Directory tests: comparison of names, pages, and the stored form.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

fn user(name: &str) -> UserId {
    UserId::parse(name).unwrap()
}

fn named(name: &str) -> AccountSummary {
    AccountSummary { name: Some(name.into()), ..AccountSummary::default() }
}

fn search(text: &str, limit: usize) -> Search {
    let (words, by) = (Words::parse(text).unwrap(), Searcher::User(user("me")));
    Search { words, by, after: None, limit }
}

/// Returns the user names of all pages of a search in these shards.
fn found(shards: &[Index], mut search: Search) -> Vec<String> {
    let mut users = Vec::new();
    loop {
        let mut page = Matches::default();
        page.append(shards.iter().map(|index| index.search(&search)).collect(), search.limit);
        assert!(page.people.len() <= search.limit);
        users.extend(page.people.iter().map(|person| person.user.to_string()));
        let Some(next) = page.next else { return users };
        search.after = Some(next);
    }
}

#[test]
fn case_accents_and_the_order_of_words_do_not_matter() {
    for (name, text, is_found) in [
        ("Zoë Müller", "ULL zoe", true),
        ("Zoe Muller", " Mu\u{308}ller,\tZoë ", true),
        ("Zoë Müller", "zoe meier", false),
        ("Zoë Müller", "@U1", true),
        ("Zoë Müller", "1zoe", false),
        ("Łukasz Søndergård", "lukasz sondergard", true),
        ("Strauß", "STRAUSS", true),
        ("İpek Işık", "ipek isik", true),
        ("Đặng Nguyễn", "dang nguyen", true),
        ("Οδυσσέας", "ΣΕΑΣ", true),
        ("Алёна", "АЛЕН", true),
        ("O’Brien", "o'bri", true),
        ("Ｋｅｎ 山田", "ken 田", true),
        ("مُحَمَّد", "\u{200f}محمد", true),
        ("فاطمة علی", "علي،فاطمه", true),
        ("أَحْـمَد کریم", "احمد كريم", true),
        ("١٩۲۸३७", "192837", true),
        ("ज़ोया", "जोया", true),
        ("ヤマダ ｹﾝｼﾞ", "けんじ、やまだ", true),
        ("たかぎ", "たかき", false),
        ("सीता", "सोता", false),
        ("Ann\u{2028}Lee", "lee", true),
        ("Ann", ".*", false),
    ] {
        let mut index = Index::default();
        index.update(&user("u1"), named(name));
        assert_eq!(index.search(&search(text, 9)).people.len(), usize::from(is_found), "{text}");
    }
}

#[test]
fn a_large_shard_is_searched_in_steps_and_saved_in_small_parts() {
    let mut index = Index::default();
    (0..5_000).for_each(|n| index.update(&user(&format!("u{n:04}")), named("Ann Lee")));
    index.save();
    index.update(&user("u4990"), named("Ann Lee"));
    assert!(!index.is_dirty());
    index.update(&user("u4990"), named("Zoe"));
    let saved = index.save();
    assert!(saved.len() == 1 && saved[0].1.len() < 2_048);
    let first = index.search(&search("zoe", 9));
    assert!(first.people.is_empty() && first.next.is_some());
    assert_eq!(found(&[index], search("zoe", 9)), ["u4990"]);
}

#[test]
fn a_damaged_block_is_refused() {
    let mut index = Index::default();
    index.update(&user("bob"), named("Bob"));
    let (key, value) = index.save().remove(0);
    for length in 0..value.len() {
        assert!(Index::restore(&[(key.clone(), value[..length].to_vec())]).is_err());
    }
    assert!(Index::restore(&[(b"acarol".to_vec(), value.clone())]).is_err());
    assert!(Index::restore(&[(key, value.clone()), (b"abob".to_vec(), value)]).is_err());
}

#[test]
fn a_mail_address_has_a_name_and_a_domain() {
    assert_eq!(MailAddress::parse(" Zoë@example.org\n").unwrap().as_str(), "Zoë@example.org");
    for bad in ["", "ann", "@x", "ann@", "a b@x", "a\u{1b}@x", &"a@x".repeat(85)] {
        assert!(MailAddress::parse(bad).is_err(), "{bad}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn the_pages_have_each_match_once_also_after_restarts(
        steps in prop::collection::vec((0..600_usize, "[abc]{4}", 0..20_u8), 0..900),
        text in "[abc]{0,3}",
        limit in 1..70_usize,
    ) {
        let mut shards: [Index; 3] = Default::default();
        let mut disks: [BTreeMap<Vec<u8>, Vec<u8>>; 3] = Default::default();
        let mut names = BTreeMap::new();
        for (n, name, chance) in steps {
            let (index, disk) = (&mut shards[n % 3], &mut disks[n % 3]);
            index.update(&user(&n.to_string()), named(&name));
            names.insert(n.to_string(), name);
            // A search builds the folded texts, which later changes must replace.
            let _any = index.search(&search(&text, limit));
            if chance == 0 {
                disk.extend(index.save());
                *index = Index::restore(&Vec::from_iter(disk.clone())).unwrap();
            }
        }
        names.retain(|_, name| name.contains(&text));
        prop_assert_eq!(found(&shards, search(&text, limit)), Vec::from_iter(names.into_keys()));
    }
}
