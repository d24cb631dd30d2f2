//! Spare keys: codes, their place in device chains, and the approval by a code.

use proptest::prelude::{prop_assert, proptest};

use super::{World, text};
use crate::{Approval, BackupError, CodeError, Keys, Readers, RecoveryCode, Rules, SpareChange};

const CODE: &str = "000G 40R4 0M30 E209 185G R38E 1WQS";

impl World {
    pub(super) fn append(&mut self, rules: &mut Rules, entry: String) {
        let user = rules.user().to_owned();
        self.chains.entry(user.clone()).or_default().push(entry);
        self.tell_chain(rules, &user);
    }

    pub(super) fn remove(&mut self, rules: &mut Rules, name: &str) {
        let entry = rules.remove_device(name).unwrap();
        self.append(rules, entry);
    }

    pub(super) fn add_code(&mut self, rules: &mut Rules) -> RecoveryCode {
        let code = RecoveryCode::generate();
        let (entry, record) = rules.add_spare(&code).unwrap().unwrap();
        self.append(rules, entry);
        rules.learn_spares(&[record]);
        code
    }

    /// Returns a new device of bob that a code has approved.
    pub(super) fn recovered(
        &mut self,
        name: &str,
        code: &RecoveryCode,
        head: Option<&str>,
    ) -> Rules {
        let mut rules = Rules::new("bob", name);
        self.tell_chain(&mut rules, "bob");
        assert!(matches!(rules.approval(), Approval::Waiting { .. }));
        rules.unlock_backup(code, head, &[], &[]).unwrap();
        while let Some(entry) = rules.recover(code, &["d0".to_owned()]).unwrap() {
            self.append(&mut rules, entry);
        }
        rules
    }
}

#[test]
fn a_code_gives_the_same_keys_as_in_javascript() {
    let code: RecoveryCode = CODE.parse().unwrap();
    assert_eq!(code.to_string(), CODE);
    let record = "rookery spare 1\nuser bob\nname .spare-a7ac3627\nkind code\n\
        open x25519:HswUb6va3o9BHhZ2chuhlAgZW+6QhB3mY4DIwaDKoDQ=\nsign .spare-a7ac3627 \
        76UyQi2/t2KrOyH6HO0394Wm2ArtKdyD4chgudZf7zpTRFNlzoEiYYTp4MfLtKkc5uh91x1wqd0ku5wwCDa4AQ==\n";
    assert_eq!(code.secret("bob").record("bob"), record);
}

#[test]
fn blanks_case_and_similar_characters_do_not_matter() {
    let read = str::parse::<RecoveryCode>;
    let scanned = format!("rookery-recovery-1 bob {}", CODE.replace(' ', ""));
    for typed in [" oOog-4or4\t0м30 Е2０9 l85g\u{a0}r38eIwqs\n", &scanned] {
        assert_eq!(read(typed).unwrap().to_string(), CODE);
    }
    assert_eq!(read(&CODE[1..]), Err(CodeError::Length(27)));
    for wrong in ["4R04", "40R5", "40Rä"] {
        assert_eq!(read(&CODE.replace("40R4", wrong)), Err(CodeError::Mistyped));
    }
}

proptest! {
    #[test]
    fn a_short_text_is_no_code(typed in "\\PC{0,9}") {
        prop_assert!(typed.parse::<RecoveryCode>().is_err());
    }
}

#[test]
fn a_code_keeps_the_safety_number_after_the_loss_of_all_devices() {
    let mut world = World::new();
    let [mut ann, mut phone] = world.devices(["ann/laptop", "bob/phone"]);
    let code = world.add_code(&mut phone);
    world.tell_chain(&mut ann, "bob");
    ann.accept_keys("bob", true);
    let before = ann.contact("bob").unwrap().unwrap();
    assert_eq!(before.devices, ["phone"]);

    world.remove(&mut phone, "phone");
    world.tell_chain(&mut ann, "bob");
    let Ok(Readers::Devices { devices, .. }) = ann.readers("u:bob", &[], world.now) else {
        panic!("a user with only a spare key would get clear text");
    };
    assert!(devices.keys().eq(["ann/laptop"]));
    world.send(&mut ann, "u:bob", &[], "are you there?");

    let mut phone = world.recovered("phone", &code, None);
    world.upload(&mut phone);
    assert_eq!(world.tell_chain(&mut ann, "bob"), Keys::Expected);
    assert_eq!(ann.contact("bob").unwrap().unwrap(), before);
    let letter = world.send(&mut ann, "u:bob", &[], "welcome back");
    assert_eq!(world.read(&mut phone, &letter), text("welcome back"));
}

#[test]
fn a_code_makes_room_in_a_full_chain_and_other_devices_notice_it() {
    let mut world = World::new();
    let mut first = world.approved("bob", "d0", &mut []);
    let code = world.add_code(&mut first);
    let names: Vec<String> = (1..=8).map(|number| format!("d{number}")).collect();
    for name in &names {
        assert_eq!(world.recovered(name, &code, None).take_spare_changes(), []);
    }
    world.tell_chain(&mut first, "bob");
    assert_eq!(first.active_devices("bob").join(" "), "d0 d2 d3 d4 d5 d6 d7 d8");
    assert!(first.take_spare_changes().into_iter().eq(names.into_iter().map(SpareChange::Used)));
    let name = code.secret("bob").name;
    first.learn_sign_in(&name, None, None);
    first.learn_sign_in(&name, Some(1), Some("thief"));
    assert_eq!(first.take_spare_changes(), [SpareChange::SignedIn("thief".to_owned())]);
    assert_eq!(first.take_spare_changes(), []);
}

#[test]
fn a_swapped_key_and_an_invented_chain_are_refused() {
    let mut world = World::new();
    let [mut phone, mut laptop] = world.devices(["bob/phone", "bob/laptop"]);
    let code = world.add_code(&mut phone);
    world.tell_chain(&mut laptop, "bob");
    let [real, other] = [&code, &RecoveryCode::generate()].map(|it| it.secret("bob").record("bob"));
    let swapped = real.replace(real.lines().nth(4).unwrap(), other.lines().nth(4).unwrap());
    laptop.learn_spares(&[swapped, other]);
    assert_eq!(laptop.check_spares(), Err(BackupError::NoRecord));
    laptop.learn_spares(&[real]);
    assert_eq!(laptop.check_spares(), Ok(()));

    let (mut node, mut new) = (World::new(), Rules::new("bob", "new"));
    node.approved("bob", "invented", &mut []);
    node.tell_chain(&mut new, "bob");
    assert_eq!(new.recover(&code, &[]), Err(CodeError::Unknown));
}
