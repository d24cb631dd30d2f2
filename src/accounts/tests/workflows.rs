//! Tests: each workflow fails at each of its steps, is repeated, and leaves no half account.

use actors::files::{DIRECTORIES, FileId};
use actors::ids::{DeviceId, GroupId, Timestamp, UserId};
use actors::mailbox::rules::ISSUER_MARK;
use actors::message::Refusal;
use actors::message::access::{Grant, LoginId};
use actors::message::bots::{Bot, BotAccess, Link};
use actors::message::group::{self, LinkHash};
use actors::message::invitation::{self, Invitation, Stage, Use};
use actors::message::people::Profile;
use actors::message::sign_in::{self, Credential};
use actors::message::uploaders::{self, FileKey};
use actors::packet::{
    ChangeGroup, ChangeSignIn, GetAccess, GetCredentials, GetPassword, GetProfile, InspectGroup,
    ListContacts, ListDevices, ListGroups, LogIn, SetProfile,
};
use rand::Rng;

use super::faulty_node::{DAY, DISK, fail_each_step, wait_until};
use crate::accounts::files::FileStorage;
use crate::accounts::{Accounts, FoundBot, FoundInvitation, NotRegistered};
use crate::auth::Invitation as _;

/// Ann is the only admin of two groups, and Bob is a member. Cat has no account.
struct Club {
    ann: UserId,
    bob: UserId,
    cat: UserId,
    groups: [GroupId; 2],
    /// Owner and hash of an invitation to both groups, for one use.
    inviter: UserId,
    hash: LinkHash,
    /// Files of Ann in the last table: her own, and one that Bob has uploaded, too.
    files: [FileId; 2],
}

impl Club {
    async fn new(accounts: &Accounts, tag: &str) -> Self {
        let [ann, bob, cat] =
            ["ann", "bob", "cat"].map(|name| UserId::parse(&format!("{name}-{tag}")).unwrap());
        let groups =
            ["chess", "choir"].map(|name| GroupId::parse(&format!("{name}-{tag}")).unwrap());
        let hash = LinkHash(rand::rng().random());
        let files = [1, 2].map(|n| {
            FileKey(std::array::from_fn(|at| [255, 255, n].get(at).copied().unwrap_or(hash.0[at])))
                .into()
        });

        for user in [&ann, &bob] {
            accounts.create_with_password(user, "hash".into()).await.unwrap();
        }
        let club = Self { inviter: ann.clone(), ann, bob, cat, groups, hash, files };
        for group in &club.groups {
            let call = Box::new(group::Call::Create {
                title: "Club".into(),
                members: vec![club.bob.clone()],
            });
            accounts.ask(group, ChangeGroup { by: club.ann.clone(), call }).await.unwrap();
        }
        // A group tells its members of a change a moment later.
        wait_until(async || accounts.ask(&club.ann, ListGroups).await.unwrap().len() == 2).await;
        club
    }

    async fn with_invitation(mut self, accounts: &Accounts, inviter: Option<UserId>) -> Self {
        self.inviter = inviter.unwrap_or(self.inviter);
        let now = accounts.backend.now();
        let groups = self.groups.iter().map(|group| (group.clone(), "Club".into())).collect();
        let new = Invitation {
            hash: self.hash,
            note: None,
            groups,
            uses_max: 1,
            uses: Vec::new(),
            created_at: now,
            expires_at: now.after(DAY),
            is_revoked: false,
        };
        let call = Box::new(sign_in::Call::Invitation(invitation::Call::Create(new)));
        accounts.ask(&self.inviter, ChangeSignIn { call }).await.unwrap();
        self
    }

    async fn with_files(self, accounts: &Accounts) -> Self {
        let [own, shared] = &self.files;
        for (file, user, is_new) in
            [(own, &self.ann, true), (shared, &self.ann, true), (shared, &self.bob, false)]
        {
            let until = DISK.expiry_date();
            DISK.0.lock().unwrap().insert(*file);
            let call = uploaders::Call::Add {
                user: user.clone(),
                size: 5,
                until,
                is_new,
                in_bucket: false,
            };
            accounts.change_uploaders(file, call).await.unwrap();
        }
        self
    }

    async fn invitation<'a>(&self, accounts: &'a Accounts) -> Result<FoundInvitation<'a>, Refusal> {
        FoundInvitation::find(accounts, self.inviter.clone(), self.hash).await
    }

    /// Checks the members of both groups, and which of them are admins.
    async fn has_members(&self, accounts: &Accounts, members: &[(&UserId, bool)]) {
        let members: Vec<_> =
            members.iter().map(|(user, is_admin)| ((*user).clone(), *is_admin)).collect();
        for group in &self.groups {
            assert_eq!(accounts.ask(group, InspectGroup).await.unwrap().0.members, members);
        }
    }

    /// Checks that Cat has got all that the invitation gives, with one use.
    async fn has_welcomed_cat(&self, accounts: &Accounts) {
        self.has_members(accounts, &[(&self.ann, true), (&self.bob, false), (&self.cat, false)])
            .await;
        let uses = self.invitation(accounts).await.unwrap().invitation.uses;
        assert_eq!(uses, [Use { user: self.cat.clone(), stage: Stage::Complete }]);
        for (user, other) in [(&self.ann, &self.cat), (&self.cat, &self.ann)] {
            let contacts = accounts.ask(user, ListContacts { after: None }).await.unwrap();
            assert_eq!(contacts.contains(other), self.inviter == self.ann);
        }
    }
}

async fn register_cat(accounts: &Accounts, club: &Club) -> Result<(), Refusal> {
    let refusal = |(NotRegistered::Invitation(refusal) | NotRegistered::Name(refusal))| refusal;
    let found = club.invitation(accounts).await?;
    if accounts.registered(&club.cat, &found).await.map_err(refusal)?.is_none() {
        let password = Credential::Password("hash".into());
        accounts.create(&club.cat, password, Some(&found)).await.map_err(refusal)?;
    }
    let profile = Profile { name: Some("Cat".into()), ..Profile::default() };
    accounts.finish_registration(&club.cat, profile, Some(&found)).await
}

/// Creates Cat as a bot of Ann.
async fn create_bot(accounts: &Accounts, club: &Club) -> Result<(), Refusal> {
    let link = Link { hash: club.hash, expires_at: Timestamp(u64::MAX), is_used: false };
    let bot = Bot::new(club.ann.clone(), BotAccess::Write, link);
    accounts
        .create_bot(&FoundBot { user: club.cat.clone(), name: None, revocations: 0, bot }, true)
        .await
}

#[tokio::test]
async fn an_owner_knows_its_bot_after_an_interrupted_creation() {
    let create = async |accounts: &Accounts, club: &Club| match create_bot(accounts, club).await {
        // The first attempt has created the account.
        Err(Refusal::Taken) => Ok(()),
        created => created,
    };
    let check = async |accounts: &Accounts, club: &Club| {
        assert_eq!(accounts.bots_of(&club.ann).await.unwrap().len(), 1);
    };
    assert_eq!(fail_each_step(Club::new, create, check).await, 5);
}

#[tokio::test]
async fn a_repeated_registration_gives_the_whole_account_for_one_use() {
    for (inviter, steps) in [(None, 11), (Some(UserId::of_operators()), 9)] {
        let prepare = async |accounts: &Accounts, tag: &str| {
            Club::new(accounts, tag).await.with_invitation(accounts, inviter.clone()).await
        };
        let check = async |accounts: &Accounts, club: &Club| {
            assert_eq!(accounts.ask(&club.cat, GetPassword).await, Ok(Some("hash".into())));
            let profile = accounts.ask(&club.cat, GetProfile { by: club.cat.clone() }).await;
            assert_eq!(profile.unwrap().name.as_deref(), Some("Cat"));
            club.has_welcomed_cat(accounts).await;
        };
        assert_eq!(fail_each_step(prepare, register_cat, check).await, steps);
    }
}

#[tokio::test]
async fn an_interrupted_single_sign_on_loses_no_use() {
    let prepare = async |accounts: &Accounts, tag: &str| {
        Club::new(accounts, tag).await.with_invitation(accounts, None).await
    };
    let sign_on = async |accounts: &Accounts, club: &Club| {
        let found = club.invitation(accounts).await?;
        if accounts.find(&club.cat, GetPassword).await?.is_none() {
            found.take_use(&club.cat).await?;
            let creation = found.creation(&club.cat, ISSUER_MARK.into()).await?;
            accounts.backend.ask(&club.cat, creation, accounts.timeout).await?;
        }
        club.invitation(accounts).await?.accept(&club.cat).await.map(drop)
    };
    let check = async |accounts: &Accounts, club: &Club| {
        let account = accounts.ask(&club.cat, GetCredentials).await.unwrap();
        assert_eq!(account.password.as_deref(), Some(ISSUER_MARK));
        assert!(club.invitation(accounts).await.unwrap().has_created(&account));
        club.has_welcomed_cat(accounts).await;
    };
    assert_eq!(fail_each_step(prepare, sign_on, check).await, 16);
}

#[tokio::test]
async fn a_repeated_acceptance_joins_all_groups_for_one_use() {
    let prepare = async |accounts: &Accounts, tag: &str| {
        let club = Club::new(accounts, tag).await.with_invitation(accounts, None).await;
        accounts.create_with_password(&club.cat, "hash".into()).await.unwrap();
        club
    };
    let accept = async |accounts: &Accounts, club: &Club| {
        assert_eq!(club.invitation(accounts).await?.accept(&club.cat).await?.len(), 2);
        Ok(())
    };
    let check = async |accounts: &Accounts, club: &Club| club.has_welcomed_cat(accounts).await;
    assert_eq!(fail_each_step(prepare, accept, check).await, 11);
}

#[tokio::test]
async fn a_repeated_erasure_leaves_no_membership_no_picture_and_no_bot() {
    let prepare = async |accounts: &Accounts, tag: &str| {
        let club = Club::new(accounts, tag).await.with_files(accounts).await;
        let profile =
            Profile { avatar: Some(club.files[0].to_string().into()), ..Profile::default() };
        accounts.ask(&club.ann, SetProfile { profile }).await.unwrap();
        create_bot(accounts, &club).await.unwrap();
        club
    };
    let erase = async |accounts: &Accounts, club: &Club| {
        match accounts.erase(&club.ann).await {
            // Only the reply to the last step was lost.
            Err(Refusal::Gone) => Ok(()),
            erased => erased.map(drop),
        }
    };
    let check = async |accounts: &Accounts, club: &Club| {
        assert_eq!(accounts.ask(&club.ann, GetAccess).await, Err(Refusal::Gone));
        assert_eq!(accounts.ask(&club.cat, GetAccess).await, Err(Refusal::Gone));
        club.has_members(accounts, &[(&club.bob, true)]).await;
        assert_eq!(club.files.map(|file| DISK.0.lock().unwrap().contains(&file)), [false, true]);
        assert!(accounts.uploaders(&club.files[0]).await.unwrap().unwrap().is_deleted());
    };
    assert_eq!(fail_each_step(prepare, erase, check).await, 14);
}

#[tokio::test]
async fn a_repeated_offboarding_leaves_no_device_and_no_group_without_an_admin() {
    let prepare = async |accounts: &Accounts, tag: &str| {
        let club = Club::new(accounts, tag).await;
        for (login, device) in [(LoginId(1), "phone"), (LoginId(2), "laptop")] {
            let (device, since) = (DeviceId::parse(device).unwrap(), accounts.backend.now());
            let grant = Grant {
                login,
                revocations: Some(0),
                since,
                device: Some(device.clone()),
                label: None,
            };
            accounts.ask(&club.ann, LogIn { device, grant: Box::new(grant) }).await.unwrap();
        }
        club
    };
    let offboard =
        async |accounts: &Accounts, club: &Club| accounts.offboard(&club.ann, None).await.map(drop);
    let check = async |accounts: &Accounts, club: &Club| {
        assert_eq!(accounts.is_active(&club.ann).await, Ok(false));
        assert_eq!(accounts.ask(&club.ann, ListDevices).await, Ok(Vec::new()));
        club.has_members(accounts, &[(&club.bob, true)]).await;
    };
    assert_eq!(fail_each_step(prepare, offboard, check).await, 19);
}

#[tokio::test]
async fn a_repeated_deletion_of_files_leaves_only_those_of_others() {
    let prepare = async |accounts: &Accounts, tag: &str| {
        Club::new(accounts, tag).await.with_files(accounts).await
    };
    let delete = async |accounts: &Accounts, club: &Club| {
        accounts.delete_files(&club.ann, DIRECTORIES - 1, true).await.map(drop)
    };
    let check = async |accounts: &Accounts, club: &Club| {
        assert!(accounts.files(&club.ann, DIRECTORIES - 1).await.unwrap().files.is_empty());
        assert_eq!(club.files.map(|file| DISK.0.lock().unwrap().contains(&file)), [false, true]);
        assert!(accounts.uploaders(&club.files[1]).await.unwrap().unwrap().is_only(&club.bob));
    };
    assert_eq!(fail_each_step(prepare, delete, check).await, 4);
}
