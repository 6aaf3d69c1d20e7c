//go:build cdk

package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-cdk-go/awscdk/v2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsautoscaling"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsec2"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsiam"
	"github.com/aws/aws-cdk-go/awscdk/v2/awsroute53"
	"github.com/aws/aws-cdk-go/awscdk/v2/awss3"
	"github.com/aws/aws-cdk-go/awscdk/v2/awss3assets"
	"github.com/aws/constructs-go/constructs/v10"
	"github.com/aws/jsii-runtime-go"

	declared "blindpost/shared/settings"
)

const (
	binaryNetwork = "10.91.0.0/24"
	// binaryGroup is the name of the group in the template; its machine sends it there.
	binaryGroup = "BinaryGroup"
	// binarySystem is the newest Amazon Linux 2023 for arm64 when a machine is made. It has
	// the AWS CLI, Python and curl, so a machine of 512 MB has to install nothing.
	binarySystem = "resolve:ssm:/aws/service/ami-amazon-linux-latest/al2023-ami-kernel-default-arm64"
	// binaryDisk is the least that this image takes, in GB.
	binaryDisk = 8
	// binaryLife is after how many days a machine is replaced by one with a newer system.
	binaryLife = 30
)

// newBinaryFront makes one small machine with `blindpost serve --lambda`: a WebSocket front
// that carries what API Gateway refuses, with the same functions behind it.
//
// It is one machine, never two: a connection lives in it, and the functions reach it by
// one name. The name leads to an address that the stack keeps, and each machine takes that
// address when it starts. A machine that does not work ends itself, and its group makes
// another. (packaging/front has what runs on it.) Certificates wait in a bucket, because Let's
// Encrypt gives five a week for a name.
func (r *relay) newBinaryFront(program string) {
	vpc := awsec2.NewVpc(r.Stack, str("BinaryNetwork"), &awsec2.VpcProps{
		IpAddresses: awsec2.IpAddresses_Cidr(str(binaryNetwork)),
		MaxAzs:      jsii.Number(2), // it goes to the other when one is down
		// The machine reaches AWS by its public address: a NAT gateway would cost more than
		// the front itself.
		NatGateways: jsii.Number(0),
		SubnetConfiguration: &[]*awsec2.SubnetConfiguration{{
			Name: str("Public"), SubnetType: awsec2.SubnetType_PUBLIC, CidrMask: jsii.Number(26),
		}},
		RestrictDefaultSecurityGroup: jsii.Bool(false), // it would need a function; nothing is in that group
	})
	asset := awss3assets.NewAsset(r.Stack, str("BinaryProgram"), &awss3assets.AssetProps{Path: &program})
	log := r.newLogGroup(r.Stack, "BinaryLog")
	certificates := awss3.NewBucket(r.Stack, str("BinaryCertificates"), &awss3.BucketProps{
		Encryption:        awss3.BucketEncryption_S3_MANAGED,
		BlockPublicAccess: awss3.BlockPublicAccess_BLOCK_ALL(),
		EnforceSSL:        jsii.Bool(true),
		RemovalPolicy:     awscdk.RemovalPolicy_RETAIN_ON_UPDATE_OR_DELETE,
	})
	address := awsec2.NewCfnEIP(r.Stack, str("BinaryAddress"), &awsec2.CfnEIPProps{Domain: str("vpc")})
	address.Node().AddDependency(vpc) // its way to the internet

	role := awsiam.NewRole(r.Stack, str("BinaryRole"), &awsiam.RoleProps{
		Description: str("Blindpost: the binary front"),
		AssumedBy:   awsiam.NewServicePrincipal(str("ec2.amazonaws.com"), nil),
		InlinePolicies: &map[string]awsiam.PolicyDocument{"permissions": document(
			r.binaryPermissions(asset, *certificates.BucketArn(), *log.LogGroupArn(), *address.AttrAllocationId()))},
	})
	machine := machineTold{
		"STACK": *r.StackName(), "GROUP": binaryGroup, "ADDRESS": *address.AttrAllocationId(), "PROGRAM": *asset.S3ObjectUrl(),
		"CERTIFICATES": *certificates.BucketName(), "LOG_GROUP": *log.LogGroupName(), "AWS_DEFAULT_REGION": *r.Region(),
	}
	template := r.newMachine(vpc, role, userData(program, machine, r.binaryTold()))
	r.newMachineGroup(vpc, template)
	r.newBinaryName(*address.Ref())
}

func (r *relay) newMachine(vpc awsec2.Vpc, role awsiam.Role, userData string) awsec2.CfnLaunchTemplate {
	group := awsec2.NewSecurityGroup(r.Stack, str("BinaryMachineGroup"), &awsec2.SecurityGroupProps{
		Vpc: vpc, Description: str("Blindpost: the binary front"), AllowAllOutbound: jsii.Bool(false),
	})
	tcp := func(port float64) awsec2.Port { return awsec2.Port_Tcp(jsii.Number(port)) }
	group.AddIngressRule(awsec2.Peer_AnyIpv4(), tcp(clientPort), str("clients, and ACME validation"), nil)
	group.AddIngressRule(awsec2.Peer_AnyIpv4(), tcp(callbackPort), str("functions, which show a secret"), nil)
	group.AddEgressRule(awsec2.Peer_AnyIpv4(), tcp(443), str("AWS, and the ACME server"), nil)
	profile := awsiam.NewCfnInstanceProfile(r.Stack, str("BinaryProfile"), &awsiam.CfnInstanceProfileProps{Roles: &[]any{role.RoleName()}})
	return awsec2.NewCfnLaunchTemplate(r.Stack, str("BinaryMachine"), &awsec2.CfnLaunchTemplateProps{
		LaunchTemplateData: &awsec2.CfnLaunchTemplate_LaunchTemplateDataProperty{
			ImageId:      str(binarySystem),
			InstanceType: str(declared.BinaryMachine.Of(r.Values)),
			// In standard mode a T4g instance starts without CPU credits, and would boot at its baseline.
			CreditSpecification: &awsec2.CfnLaunchTemplate_CreditSpecificationProperty{CpuCredits: str("unlimited")},
			IamInstanceProfile:  &awsec2.CfnLaunchTemplate_IamInstanceProfileProperty{Arn: profile.AttrArn()},
			MetadataOptions: &awsec2.CfnLaunchTemplate_MetadataOptionsProperty{
				HttpTokens: str("required"), HttpPutResponseHopLimit: jsii.Number(1),
			},
			Monitoring: &awsec2.CfnLaunchTemplate_MonitoringProperty{Enabled: jsii.Bool(false)},
			// It has an address of its own only until it takes that of the stack.
			NetworkInterfaces: &[]*awsec2.CfnLaunchTemplate_NetworkInterfaceProperty{{
				DeviceIndex: jsii.Number(0), AssociatePublicIpAddress: jsii.Bool(true), DeleteOnTermination: jsii.Bool(true),
				Groups: &[]*string{group.SecurityGroupId()},
			}},
			BlockDeviceMappings: &[]*awsec2.CfnLaunchTemplate_BlockDeviceMappingProperty{{
				DeviceName: str("/dev/xvda"),
				Ebs: &awsec2.CfnLaunchTemplate_EbsProperty{
					VolumeSize: jsii.Number(binaryDisk), VolumeType: str("gp3"), Encrypted: jsii.Bool(true), DeleteOnTermination: jsii.Bool(true),
				},
			}},
			UserData: awscdk.Fn_Base64(&userData),
		},
	})
}

// newMachineGroup makes the group of one. A deployment ends the old machine before the new one
// starts, and waits until that one says that its front answers.
func (r *relay) newMachineGroup(vpc awsec2.Vpc, template awsec2.CfnLaunchTemplate) {
	const patience = "PT10M"
	var subnets []any
	for _, id := range *vpc.SelectSubnets(nil).SubnetIds {
		subnets = append(subnets, *id)
	}
	group := awsautoscaling.NewCfnAutoScalingGroup(r.Stack, str(binaryGroup), &awsautoscaling.CfnAutoScalingGroupProps{
		MinSize: str("1"), MaxSize: str("1"),
		VpcZoneIdentifier: &subnets,
		LaunchTemplate: &awsautoscaling.CfnAutoScalingGroup_LaunchTemplateSpecificationProperty{
			LaunchTemplateId: template.Ref(), Version: template.AttrLatestVersionNumber(),
		},
		MaxInstanceLifetime: jsii.Number(binaryLife * 86_400),
		MetricsCollection: &[]*awsautoscaling.CfnAutoScalingGroup_MetricsCollectionProperty{{
			Granularity: str("1Minute"), Metrics: jsii.Strings("GroupInServiceInstances"),
		}},
		Tags: &[]*awsautoscaling.CfnAutoScalingGroup_TagPropertyProperty{{
			Key: str("Name"), Value: r.StackName(), PropagateAtLaunch: jsii.Bool(true),
		}},
	})
	group.CfnOptions().SetCreationPolicy(&awscdk.CfnCreationPolicy{ResourceSignal: &awscdk.CfnResourceSignal{Count: jsii.Number(1), Timeout: str(patience)}})
	group.CfnOptions().SetUpdatePolicy(&awscdk.CfnUpdatePolicy{AutoScalingRollingUpdate: &awscdk.CfnAutoScalingRollingUpdate{
		MaxBatchSize: jsii.Number(1), MinInstancesInService: jsii.Number(0),
		PauseTime: str(patience), WaitOnResourceSignals: jsii.Bool(true),
		SuspendProcesses: jsii.Strings("HealthCheck", "ReplaceUnhealthy", "AZRebalance", "AlarmNotification", "ScheduledActions", "InstanceRefresh"),
	}})
	group.Node().AddDependency(vpc)
	r.binary = group
}

// newBinaryName lets the name lead to the address, which stays when the machine goes.
func (r *relay) newBinaryName(address string) {
	if r.zone != nil {
		awsroute53.NewARecord(r.Stack, str("BinaryRecord"), &awsroute53.ARecordProps{
			Zone: r.zone, RecordName: str(declared.BinaryDomain.Of(r.Values)), Target: awsroute53.RecordTarget_FromIpAddresses(&address),
		})
	}
	r.output("BinaryUrl", "WebSocket address of the binary front", "wss://"+declared.BinaryDomain.Of(r.Values))
	r.output("BinaryTarget", "the address that an A record of the binary domain has to name", address)
}

// machineTold are the variables of packaging/front/boot and of the units beside it.
type machineTold map[string]string

// userData is what a machine runs when it starts for the first time: it writes down what it is
// told, and boots.
func userData(program string, machine machineTold, front map[string]string) string {
	boot, err := os.ReadFile(filepath.Join(program, "boot"))
	if err != nil {
		panic(err) // build has put it there
	}
	var b strings.Builder
	b.WriteString("#!/bin/bash\nROOT=${ROOT-}\nmkdir -p \"$ROOT/etc/blindpost\"\n")
	file := func(name string, lines map[string]string) {
		b.WriteString("cat >\"$ROOT/etc/blindpost/" + name + "\" <<'END'\n")
		for _, k := range slices.Sorted(maps.Keys(lines)) {
			b.WriteString(k + "=" + lines[k] + "\n")
		}
		b.WriteString("END\n")
	}
	file("machine.env", machine)
	variables := map[string]string{"AWS_REGION": machine["AWS_DEFAULT_REGION"]}
	for name, value := range front {
		variables[declared.Variable(name)] = value
	}
	file("front.env", variables)
	b.Write(boot)
	return b.String()
}

func (r *relay) suppressBinaryFindings() {
	child := func(id string) constructs.IConstruct { return r.Node().FindChild(&id) }
	suppress(child("BinaryNetwork"), "AwsSolutions-VPC7", "A flow log holds the addresses of all clients. There is one machine in this network, and it has a log.")
	suppress(child("BinaryMachineGroup"), "AwsSolutions-EC23", "Clients come from anywhere. So do functions, which belong to no network and show a secret.")
	suppress(child("BinaryCertificates"), "AwsSolutions-S1", "One machine reads and writes a few certificates here. A log of that would need a bucket of its own.")
	suppress(child(binaryGroup), "AwsSolutions-AS3", "The group does not scale. BinaryDown is the alarm on it, if alarms are on.")
	suppress(child("BinaryRole"), "AwsSolutions-IAM5",
		"The names of what is in the bucket are ACME's. The wildcard covers one bucket of this stack.",
		regex(`Resource::<BinaryCertificates[0-9A-F]+\.Arn>\/\*`))
	suppress(child("BinaryRole"), "AwsSolutions-IAM5",
		"Which machine its group makes is not known. The address that it may be given is that of this stack alone.",
		regex(regionalResource("ec2")+anyAccount+`:(instance|network-interface)\/\*`))
}
